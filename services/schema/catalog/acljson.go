package catalog

import (
	"bytes"
	"encoding/json"
	"math"
)

// Every GRANT writes the whole ACL of its object to the metadata log, and every process reads it back.
// With a thousand grantees, encoding/json spends more time on that than the rest of the statement takes.
// This file reads the exact form that json.Marshal writes in one pass. Any other form is left to
// encoding/json, so the stored format is defined by the struct tags alone.

// parseACLRecord reads the record of an ACL. It returns nil if b has any other content or form.
func parseACLRecord(b []byte) *ACL {
	const prefix = `{"kind":"acl","key":"`
	if !bytes.HasPrefix(b, []byte(prefix)) {
		return nil
	}
	key, b, _ := bytes.Cut(b[len(prefix):], []byte(`","value":{"object":`))
	object, b, _ := bytes.Cut(b, []byte(`,"grants":[`))
	acl := &ACL{Grants: make([]Grant, 0, bytes.Count(b, []byte("{")))}
	if json.Unmarshal(object, &acl.Object) != nil || acl.Object.Key() != string(key) || bytes.ContainsAny(key, `"\`) {
		return nil
	}
	s := grantScanner{rest: b}
	for more := true; more; more = s.accept(",") {
		g := Grant{
			Grantee:    ID(s.readField(`{"grantee":`, math.MaxUint32)),
			Grantor:    ID(s.readField(`,"grantor":`, math.MaxUint32)),
			Privileges: Privileges(s.readField(`,"privileges":`, math.MaxUint16)),
		}
		if !s.accept("}") {
			g.Grantable = Privileges(s.readField(`,"grantable":`, math.MaxUint16))
			s.failed = s.failed || !s.accept("}")
		}
		if s.failed {
			return nil
		}
		acl.Grants = append(acl.Grants, g)
	}
	if string(s.rest) != "]}}" {
		return nil
	}
	return acl
}

type grantScanner struct {
	rest   []byte
	failed bool
}

// accept skips text if it comes next.
func (s *grantScanner) accept(text string) bool {
	found := len(s.rest) >= len(text) && string(s.rest[:len(text)]) == text
	if found {
		s.rest = s.rest[len(text):]
	}
	return found
}

// readField reads the number that follows a field's name.
func (s *grantScanner) readField(name string, limit uint64) (n uint64) {
	found, digits := s.accept(name), 0
	for ; digits < len(s.rest) && '0' <= s.rest[digits] && s.rest[digits] <= '9' && n <= limit; digits++ {
		n = 10*n + uint64(s.rest[digits]-'0')
	}
	s.failed = s.failed || !found || digits == 0 || n > limit
	s.rest = s.rest[digits:]
	return n
}
