package pgcatalog

import (
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// aclLetters holds the aclitem letter for each privilege, in the order of the privilege bits.
const aclLetters = "arwdDxtXUCTcsA"

// The last two privileges apply to configuration parameters. NodeDB never grants them.
const (
	setRight = catalog.ConnectPrivilege << (iota + 1)
	alterSystemRight
)

var parameterRights = map[string]catalog.Privileges{"SET": setRight, "ALTER SYSTEM": alterSystemRight}

// privilegeNamed is like catalog.PrivilegeNamed, but also knows the privileges on parameters.
func privilegeNamed(name string) catalog.Privileges {
	return catalog.PrivilegeNamed(name) | parameterRights[name]
}

// privilegeName returns the name of a single privilege.
func privilegeName(p catalog.Privileges) string {
	for name, right := range parameterRights {
		if right == p {
			return name
		}
	}
	return p.Names()[0]
}

// splitPrivileges splits a set of privileges into single privileges.
func splitPrivileges(all catalog.Privileges) (each []catalog.Privileges) {
	for ; all != 0; all &= all - 1 {
		each = append(each, all&-all)
	}
	return each
}

// aclItem formats a grant as grantee=privileges/grantor. The grantee is empty for PUBLIC, and an
// asterisk follows each privilege that has the grant option.
func (o *Objects) aclItem(g catalog.Grant) string {
	var b strings.Builder
	if g.Grantee != catalog.Everybody {
		b.WriteString(o.aclName(g.Grantee))
	}
	b.WriteByte('=')
	for i := range len(aclLetters) {
		if g.Privileges>>i&1 != 0 {
			b.WriteByte(aclLetters[i])
		}
		if g.Grantable>>i&1 != 0 {
			b.WriteByte('*')
		}
	}
	return b.String() + "/" + o.aclName(g.Grantor)
}

func (o *Objects) aclName(id catalog.ID) string {
	name := o.RoleName(uint32(id))
	switch {
	case name == "":
		return formatDecimal(int(id))
	case strings.ContainsFunc(name, func(r rune) bool { return r > 127 || !inACLName(byte(r)) }):
		return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	}
	return name
}

// inACLName reports whether c may appear in an unquoted role name in an aclitem.
func inACLName(c byte) bool {
	return c == '_' || c > 127 || '0' <= c && c <= '9' || 'a' <= c|0x20 && c|0x20 <= 'z'
}

// aclValue returns grants as the value of an ACL column.
func (o *Objects) aclValue(grants []catalog.Grant) value.Value {
	items := make([]value.Value, len(grants))
	for i, g := range grants {
		items[i] = value.NewText(o.aclItem(g))
	}
	return value.NewArray(value.Of(value.Text), items)
}

// readACLItem parses the text that aclItem produces.
func (o *Objects) readACLItem(s string) (g catalog.Grant, err error) {
	bad := func(format string, args ...any) (catalog.Grant, error) {
		return g, dberr.New(dberr.InvalidTextRepresentation, format, args...)
	}
	grantee, s := cutACLName(s)
	s, ok := strings.CutPrefix(s, "=")
	if !ok {
		return bad(`missing "=" sign`)
	}
	letters, s, _ := strings.Cut(s, "/")
	var last catalog.Privileges
	for _, c := range []byte(letters) {
		if i := strings.IndexByte(aclLetters, c); i >= 0 {
			last = 1 << i
			g.Privileges |= last
		} else if c == '*' {
			g.Grantable |= last
		} else {
			return bad(`invalid mode character: must be one of "%s"`, aclLetters)
		}
	}
	grantor, s := cutACLName(s)
	switch {
	case grantor == "":
		return bad(`a name must follow the "/" sign`)
	case s != "":
		return bad("extra garbage at the end of the ACL specification")
	case grantee != "":
		if g.Grantee, err = o.aclRole(grantee); err != nil {
			return g, err
		}
	}
	g.Grantor, err = o.aclRole(grantor)
	return g, err
}

// cutACLName splits s into the role name at its start and the remaining text.
func cutACLName(s string) (name, rest string) {
	s = strings.TrimSpace(s)
	var b strings.Builder
	for quoted := false; s != "" && (quoted || s[0] == '"' || inACLName(s[0])); s = s[1:] {
		switch {
		case quoted && strings.HasPrefix(s, `""`):
			b.WriteByte('"')
			s = s[1:]
		case s[0] == '"':
			quoted = !quoted
		default:
			b.WriteByte(s[0])
		}
	}
	return b.String(), strings.TrimSpace(s)
}

// aclRole is the inverse of aclName.
func (o *Objects) aclRole(name string) (catalog.ID, error) {
	if u := o.snap.User(name); u != nil {
		return u.ID, nil
	}
	if id, err := strconv.ParseUint(name, 10, 32); err == nil {
		return catalog.ID(id), nil
	}
	return 0, noRole(name)
}

func (o *Objects) readACL(acl value.Value) ([]catalog.Grant, error) {
	if len(value.ArrayDims(acl)) > 1 {
		return nil, dberr.New(dberr.InvalidParameterValue, "ACL arrays must be one-dimensional")
	}
	var grants []catalog.Grant
	for _, item := range value.ArrayElems(acl, nil) {
		if item.IsNull() {
			return nil, dberr.New(dberr.NullValueNotAllowed, "ACL arrays must not contain null values")
		}
		g, err := o.readACLItem(item.Str())
		if err != nil {
			return nil, err
		}
		grants = append(grants, g)
	}
	return grants, nil
}

// aclKinds maps the object type letters of acldefault to the kinds of object that have ACLs in
// NodeDB.
var aclKinds = map[byte]catalog.ObjectKind{
	'r': catalog.TableObject, 's': catalog.SequenceObject, 'n': catalog.SchemaObject,
	'T': catalog.TypeObject, 'f': catalog.FunctionObject, 'd': catalog.DatabaseObject,
}

// otherACLKinds maps the remaining letters to the default privileges of the owner and of PUBLIC.
var otherACLKinds = map[byte][2]catalog.Privileges{
	'c': {}, 'l': {catalog.UsagePrivilege, catalog.UsagePrivilege}, 'L': {catalog.SelectPrivilege | catalog.UpdatePrivilege},
	't': {catalog.CreatePrivilege}, 'F': {catalog.UsagePrivilege}, 'S': {catalog.UsagePrivilege}, 'p': {setRight | alterSystemRight},
}

// DefaultACL implements acldefault. It returns the grants that a NULL ACL stands for.
func (o *Objects) DefaultACL(kind byte, owner uint32) (value.Value, error) {
	first, ok := otherACLKinds[kind]
	if k := aclKinds[kind]; k != "" {
		first[0], first[1] = k.Privileges()
	} else if !ok {
		return value.Value{}, dberr.New(dberr.Internal, "unrecognized objtype abbreviation: %c", kind)
	}
	id := catalog.ID(owner)
	grants := []catalog.Grant{{Grantor: id, Privileges: first[1]}, {Grantee: id, Grantor: id, Privileges: first[0]}}
	return o.aclValue(slices.DeleteFunc(grants, func(g catalog.Grant) bool { return g.Privileges == 0 })), nil
}

// MakeACLItem returns the aclitem for one privilege.
func (o *Objects) MakeACLItem(grantee, grantor uint32, privilege string, grantable bool) (value.Value, error) {
	g := catalog.Grant{Grantee: catalog.ID(grantee), Grantor: catalog.ID(grantor), Privileges: privilegeNamed(strings.ToUpper(privilege))}
	if g.Privileges == 0 {
		return value.Value{}, noPrivilege(privilege)
	}
	if grantable {
		g.Grantable = g.Privileges
	}
	return value.NewText(o.aclItem(g)), nil
}

// ACLContains reports whether an item of acl has the grantee and grantor of item, and all of its
// privileges and grant options.
func (o *Objects) ACLContains(acl value.Value, item string) (value.Value, error) {
	want, err := o.readACLItem(item)
	if err != nil {
		return value.Value{}, err
	}
	grants, err := o.readACL(acl)
	return value.NewBool(slices.ContainsFunc(grants, func(g catalog.Grant) bool {
		return g.Grantee == want.Grantee && g.Grantor == want.Grantor && want.Privileges&^g.Privileges|want.Grantable&^g.Grantable == 0
	})), err
}

// ExplodeACL returns a row for each privilege of each item.
func (o *Objects) ExplodeACL(acl value.Value) (rows [][]value.Value, _ error) {
	grants, err := o.readACL(acl)
	for _, g := range grants {
		for _, p := range splitPrivileges(g.Privileges) {
			rows = append(rows, []value.Value{
				value.NewInt(value.OID, int64(g.Grantor)), value.NewInt(value.OID, int64(g.Grantee)),
				value.NewText(privilegeName(p)), value.NewBool(g.Grantable&p != 0),
			})
		}
	}
	return rows, err
}
