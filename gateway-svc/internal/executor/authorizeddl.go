package executor

import (
	"cmp"

	"nodedb.internal/services/auth/authorize"
	"nodedb.internal/services/schema/catalog"
)

// catalogClient identifies the session on whose behalf the statement changes the catalog.
func (x *execution) catalogClient() *catalog.Client {
	s := x.req.Session
	// A session whose role was dropped must not be mistaken for a frontend that cleans up temporary
	// schemas, which has no user.
	return &catalog.Client{
		User: x.view.User(), SessionUser: cmp.Or(x.view.SessionUser(), s.User),
		Database: s.Database, Address: s.RemoteAddr, Temp: x.view.tempName(),
	}
}

func (x *execution) authorizer() *authorize.Authorizer {
	return authorize.New(x.view.snap, x.privileges(), *x.catalogClient())
}

// mayChange rejects changes that the membership service would not authorize, before they take locks
// that others would wait for.
func (x *execution) mayChange(changes []*catalog.Change) error {
	j := x.authorizer()
	for _, c := range changes {
		if err := j.Change(c); err != nil {
			return err
		}
	}
	return nil
}
