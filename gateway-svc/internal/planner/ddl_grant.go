package planner

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/routinedef"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/grant"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// grantKinds maps the object type keywords of GRANT to object kinds.
var grantKinds = map[ast.ObjectType]catalog.ObjectKind{
	"TABLE": catalog.TableObject, "SEQUENCE": catalog.SequenceObject, "SCHEMA": catalog.SchemaObject,
	ast.PropertyGraph: catalog.TableObject, "TYPE": catalog.TypeObject, "DOMAIN": catalog.TypeObject, "DATABASE": catalog.DatabaseObject,
	"FUNCTION": catalog.FunctionObject, "ROUTINE": catalog.FunctionObject, "PROCEDURE": catalog.FunctionObject,
	ast.ChangeStream: catalog.StreamObject,
}

func (b *binder) bindGrant(q *ast.Grant) (*catalog.GrantPrivileges, error) {
	if grantKinds[q.Type] == "" {
		return nil, b.unsupportedError(-1, "%s ON %s is not supported", grantCommand(q.Revoke), q.Type)
	}
	switch grantor, err := b.resolveRole(q.GrantedBy); {
	case err != nil:
		return nil, err
	case grantor != b.User:
		return nil, b.unsupportedError(-1, "grantor must be current user")
	}
	x := &catalog.GrantPrivileges{}
	for i := range q.Names {
		objects, err := b.grantedOn(q, i)
		if err != nil {
			return nil, withoutPosition(err)
		}
		x.Objects = append(x.Objects, objects...)
	}
	known, _ := grantKinds[q.Type].Privileges()
	switch q.Type {
	case "TABLE": // ON TABLE also accepts sequences
		known |= catalog.UsagePrivilege
	case ast.PropertyGraph:
		known = catalog.SelectPrivilege
	}
	return x, b.bindPrivileges(q, known, x)
}

// bindPrivileges stores the grantees and privileges of q in x. known holds the privileges that are
// valid for the kind of object.
func (b *binder) bindPrivileges(q *ast.Grant, known catalog.Privileges, x *catalog.GrantPrivileges) error {
	x.Granting = catalog.Granting{Revoke: q.Revoke, All: q.Privileges == nil, Grantees: b.roleNames(q.Grantees), Option: q.GrantOption, Cascade: q.Cascade}
	x.Columns = map[string]catalog.Privileges{}
	for _, pr := range q.Privileges {
		name, what, may := strings.ToUpper(pr.Name), lowerWords(string(q.Type)), known
		named := catalog.PrivilegeNamed(name)
		if q.Type == "TABLE" {
			what = "relation"
		}
		if pr.Columns != nil {
			what, may = "column", catalog.ColumnPrivileges
		}
		switch {
		case pr.Columns != nil && q.Type != "TABLE":
			return b.errorf(-1, dberr.InvalidGrantOperation, "column privileges are only valid for relations")
		case pr.Columns != nil && name == "ALL":
			named = may
		case name == "RULE": // accepted and ignored, because old dumps contain it
		case named == 0 && name != "SET" && name != "ALTER SYSTEM":
			return b.errorf(-1, dberr.SyntaxError, "unrecognized privilege type \"%s\"", pr.Name)
		case named&may == 0:
			return b.errorf(-1, dberr.InvalidGrantOperation, "invalid privilege type %s for %s", strings.TrimSuffix(name, "ORARY"), what)
		}
		for _, column := range pr.Columns {
			x.Columns[column] |= named
		}
		if pr.Columns == nil {
			x.Privileges |= named
		}
	}
	return nil
}

// grantedOn resolves the ith object name of a GRANT to the objects that it denotes.
func (b *binder) grantedOn(q *ast.Grant, i int) (_ []catalog.Object, err error) {
	var o catalog.Object
	switch n, kind := &q.Names[i], grantKinds[q.Type]; {
	case q.AllInSchema:
		return b.allInSchema(n.Name, q.Type)
	case kind == catalog.DatabaseObject:
		o, err = catalog.Database, b.checkDatabaseName(n.Name)
	case kind == catalog.SchemaObject:
		s, err := b.grantedSchema(n.Name)
		if err != nil {
			return nil, err
		}
		o = s.Object()
	case kind == catalog.TypeObject:
		o, err = b.grantedType(n, q.Type)
	case kind == catalog.StreamObject:
		s, err := b.findStream(n)
		if err != nil {
			return nil, err
		}
		o = s.Object()
	case kind == catalog.FunctionObject:
		r, err := b.findRoutine(&q.Routines[i], q.Type)
		if err != nil {
			return nil, err
		}
		o = r.Object()
	case q.Type == ast.PropertyGraph:
		c, err := b.findObject(n)
		if err != nil {
			return nil, err
		}
		if wrong := checkKind(c, q.Type); wrong != nil {
			return nil, wrong
		}
		o = c.Object()
	default:
		o, err = b.grantedRelation(n, kind)
	}
	return []catalog.Object{o}, err
}

func (b *binder) grantedSchema(name string) (*catalog.Schema, error) {
	switch s := b.Snapshot.SchemaNamed(name); {
	case b.systemSchema(name) || catalog.IsTemp(b.schemaOf(name)):
		return nil, b.unsupportedError(-1, "privileges on schema \"%s\" cannot be changed", name)
	case s == nil:
		return nil, b.noSchema(name, -1)
	default:
		return s, nil
	}
}

func (b *binder) allInSchema(name string, of ast.ObjectType) (all []catalog.Object, _ error) {
	s, err := b.grantedSchema(name)
	if err != nil {
		return nil, err
	}
	if b.Privileges.Privileges(b.Privileges.Role(b.User), s.Object(), s.Owner)&catalog.UsagePrivilege == 0 {
		return nil, b.errorf(-1, dberr.InsufficientPrivilege, "permission denied for schema %s", name)
	}
	for _, t := range grant.Securables(b.Snapshot) {
		if t.Schema == name && t.Kind == grantKinds[of] && (t.Routine == nil || routinedef.IsNamedBy(t.Routine, of)) {
			all = append(all, t.Object)
		}
	}
	return all, nil
}

func (b *binder) grantedRelation(n *ast.Name, kind catalog.ObjectKind) (none catalog.Object, _ error) {
	if _, virtual, _, _ := b.lookupRelation(n); virtual != nil {
		return none, b.unsupportedError(-1, "privileges on system catalog \"%s\" cannot be changed", n.Name)
	}
	c, err := b.findObject(n)
	if err != nil {
		if table, _, _, _ := b.namedIndex(n); table != nil {
			return none, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is an index", n.Name)
		}
		if b.isComposite(n) {
			return none, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is a composite type", n.Name)
		}
		return none, err
	}
	if kind == catalog.SequenceObject && !c.IsSequence() {
		return none, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not a sequence", c.Name)
	}
	return c.Object(), nil
}

func (b *binder) grantedType(n *ast.Name, as ast.ObjectType) (none catalog.Object, _ error) {
	t, err := b.typeNamed(n.Schema, n.Name)
	_, builtin := value.TypeByName(n.Name)
	switch {
	case err != nil:
		return none, err
	case t == nil && !builtin:
		return none, b.errorf(-1, dberr.UndefinedObject, "type \"%s\" does not exist", joinSchemaName(n.Schema, n.Name))
	case as == "DOMAIN" && (t == nil || t.Form != catalog.Domain):
		return none, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is not a domain", n.Name)
	case t == nil || catalog.IsRowType(t.ID):
		return none, b.unsupportedError(-1, "privileges on built-in types and on row types cannot be changed")
	}
	return t.Object(), nil
}

func (b *binder) alterDefaults(q *ast.AlterDefaults) (*catalog.AlterDefaults, error) {
	if slices.ContainsFunc(q.Grant.Privileges, func(pr ast.Privilege) bool { return pr.Columns != nil }) {
		return nil, b.errorf(-1, dberr.InvalidGrantOperation, "default privileges cannot be set for columns")
	}
	x := &catalog.AlterDefaults{Kind: grantKinds[q.Grant.Type], Roles: b.roleNames(q.Roles), Schemas: q.Schemas}
	if x.Roles == nil {
		x.Roles = []string{b.User}
	}
	var read catalog.GrantPrivileges
	known, _ := x.Kind.Privileges()
	err := b.bindPrivileges(q.Grant, known, &read)
	x.Granting = read.Granting
	return x, err
}
