package recovery

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"nodedb.internal/membership-svc/internal/auditlog"
	"nodedb.internal/membership-svc/internal/metagroup"
	"nodedb.internal/services/auth/audit"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// maxQuarantined is how many records, and about how many bytes of them, one entry sets aside.
const (
	maxQuarantined   = 256
	quarantinedBytes = metagroup.MaxEntry / 4
)

// Quarantine returns the records that set aside some of what dangles in s, none if nothing does; and
// what they set aside. What a draft holds is not judged before that has ended.
func Quarantine(s *metagroup.State, now time.Time) (records []metagroup.Record, aside []*rpcclient.Quarantined, err error) {
	committed := s.Catalog.Committed()
	there, size := existing(committed), 0
	number := uint64(len(metagroup.Quarantine.All(s.Kept)))
	var e audit.Event
	for _, r := range catalog.Changes(nil, committed) {
		problem, rest := there.judge(r.Value)
		if problem == "" || catalog.Holds.Get(s.Catalog, r.Place()) != nil {
			continue
		}
		value, err := json.Marshal(r.Public().Value)
		if err != nil {
			return nil, nil, fmt.Errorf("encode record %s: %w", r.Place(), err)
		}
		number++
		q := &rpcclient.Quarantined{Number: number, Time: now.UTC(), Subject: r.Place(), Problem: problem, Value: value}
		records = append(records, metagroup.Quarantine.Put(q), catalog.Record{Kind: r.Kind, Key: r.Key, Value: rest})
		aside, e.Actions = append(aside, q), append(e.Actions, "quarantine "+r.Place())
		if size += len(value); len(aside) == maxQuarantined || size > quarantinedBytes {
			break
		}
	}
	if len(aside) > 0 {
		records = append(records, auditlog.Append(s, now, e)...)
	}
	return records, aside, nil
}

// things are what records may refer to.
type things struct {
	roles   map[catalog.ID]bool
	objects map[catalog.Object]bool
}

func existing(s *catalog.Snapshot) things {
	t := things{map[catalog.ID]bool{}, map[catalog.Object]bool{}}
	for _, u := range s.Users() {
		t.roles[u.ID] = true
	}
	for _, c := range s.AllCollections() {
		o := c.Object()
		t.objects[o] = true
		for i := range c.Columns {
			o.Column = c.Columns[i].ID
			t.objects[o] = true
		}
	}
	for _, x := range s.Schemas() {
		t.objects[x.Object()] = true
	}
	for _, x := range catalog.Types.All(s) {
		t.objects[x.Object()] = true
	}
	return t
}

// What is built in has no record, and an ID below FirstID; but functions are numbered apart.
func (t things) role(id catalog.ID) bool { return id < catalog.FirstID || t.roles[id] }

func (t things) object(o catalog.Object) bool {
	return o.ID < catalog.FirstID || o.Kind == catalog.FunctionObject || t.objects[o]
}

// judge says what a record refers to that is not there, "" if all is; and what is to stay in its place.
// That must allow nobody more than the record did. So what forbids something stays whatever it names.
func (t things) judge(value any) (problem string, rest any) {
	switch v := value.(type) {
	case *catalog.Membership:
		return t.missing(v.Member, v.Role), nil
	case *catalog.APIKey:
		return t.missing(v.Role), nil
	case *catalog.ACL:
		if !t.object(v.Object) {
			return "its object does not exist", nil
		}
		// Even without a grant it stays: an object that has no ACL has its first privileges.
		problem, grants := t.sound(v.Grants)
		return problem, &catalog.ACL{Object: v.Object, Grants: grants}
	case *catalog.DefaultACL:
		if v.Schema != 0 && !t.object(catalog.Object{Kind: catalog.SchemaObject, ID: v.Schema}) {
			return "its schema does not exist", nil
		}
		if problem := t.missing(v.Role); problem != "" {
			return problem, nil
		}
		d := *v
		problem, d.Grants = t.sound(v.Grants)
		return problem, &d
	}
	return "", nil
}

// missing names the first of some roles that does not exist.
func (t things) missing(roles ...catalog.ID) string {
	if i := slices.IndexFunc(roles, func(id catalog.ID) bool { return !t.role(id) }); i >= 0 {
		return fmt.Sprintf("role %d does not exist", roles[i])
	}
	return ""
}

// sound returns the grants among roles that exist, and what is wrong with another one.
func (t things) sound(grants []catalog.Grant) (problem string, rest []catalog.Grant) {
	rest = []catalog.Grant{}
	for _, g := range grants {
		if p := t.missing(g.Grantee, g.Grantor); p != "" {
			problem = p
		} else {
			rest = append(rest, g)
		}
	}
	return problem, rest
}
