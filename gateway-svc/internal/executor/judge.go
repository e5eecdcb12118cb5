package executor

import (
	"cmp"

	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/schema/catalog"
)

// client returns who asks for the statement's changes of the catalog.
func (x *execution) client() *catalog.Client {
	s := x.req.Session
	// A session whose role is gone must not pass for a frontend that clears away temporary schemas.
	return &catalog.Client{
		User: x.view.User(), SessionUser: cmp.Or(x.view.SessionUser(), s.User),
		Database: s.Database, Address: s.RemoteAddr, Temp: x.view.tempName(),
	}
}

func (x *execution) judge() *authorize.Judge {
	return authorize.New(x.view.snap, x.rights(), *x.client())
}

// mayChange refuses changes that membership would refuse, before anybody has to wait for them.
func (x *execution) mayChange(changes []*catalog.Change) error {
	j := x.judge()
	for _, c := range changes {
		if err := j.Change(c); err != nil {
			return err
		}
	}
	return nil
}
