package expr

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// catalogPrivileges returns the catalog's privilege interface, or an error if it has none.
func catalogPrivileges(c *Ctx) (fn.Privileges, error) {
	if p, ok := c.Catalog.(fn.Privileges); ok {
		return p, nil
	}
	return nil, fn.ErrNoSession("a privilege check")
}

// withPrivileges wraps a function that needs the catalog's privilege interface.
func withPrivileges(ask func(p fn.Privileges, args []value.Value) (value.Value, error)) fn.FN {
	return func(c *Ctx, args []value.Value) (value.Value, error) {
		p, err := catalogPrivileges(c)
		if err != nil {
			return null, err
		}
		return ask(p, args)
	}
}

// hasPrivilege implements has_table_privilege([user,] object, [column,] privilege) and related
// functions.
func hasPrivilege(what string) fn.FN {
	return withPrivileges(func(p fn.Privileges, args []value.Value) (value.Value, error) {
		last := len(args) - 1
		q := fn.Question{What: what, Privileges: args[last].Str()}
		if what == "column" {
			last--
			q.Column = args[last]
		}
		if q.Object = args[last-1]; last > 1 {
			q.User = args[0]
		}
		return p.HasPrivilege(q)
	})
}

var (
	defaultACL = withPrivileges(func(p fn.Privileges, args []value.Value) (value.Value, error) {
		return p.DefaultACL(byte(args[0].Int()), uint32(args[1].Int()))
	})
	makeACLItem = withPrivileges(func(p fn.Privileges, args []value.Value) (value.Value, error) {
		return p.MakeACLItem(uint32(args[0].Int()), uint32(args[1].Int()), args[2].Str(), args[3].Bool())
	})
	aclContains = withPrivileges(func(p fn.Privileges, args []value.Value) (value.Value, error) {
		return p.ACLContains(args[0], args[1].Str())
	})
)

func explodeACL(c *Ctx, args []value.Value) (Rows, error) {
	p, err := catalogPrivileges(c)
	if err != nil {
		return nil, err
	}
	rows, err := p.ExplodeACL(args[0])
	return &listedRows{rows}, err
}

func userByID(c *Ctx, oid value.Value) (value.Value, error) {
	if p, ok := c.Catalog.(fn.Privileges); ok {
		if s := p.RoleName(uint32(oid.Int())); s != "" {
			return fn.Name(s), nil
		}
	}
	return fn.Name("unknown (OID=" + value.TextOf(oid, nil) + ")"), nil
}
