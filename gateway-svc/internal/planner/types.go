package planner

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// typeName resolves a type name with its modifiers. For a domain, it returns the base type.
func (b *binder) typeName(n *ast.TypeName) (value.Type, error) {
	col, err := b.declaredType(n)
	return col.Type, err
}

// declaredType resolves a type name, and returns a column with Type and Domain set.
func (b *binder) declaredType(n *ast.TypeName) (col catalog.Column, _ error) {
	if n.PctType {
		return col, b.unsupportedError(n.Pos(), "%%TYPE is not supported")
	}
	if n.SetOf {
		return col, b.errorf(n.Pos(), dberr.InvalidTableDefinition, "SETOF is not allowed here")
	}
	t, ok := value.TypeByName(n.Name)
	if n.Name == "char" {
		t, ok = value.Of(value.Char), true // the quoted name "char" is the single-byte type
	}
	if !ok || n.Schema != "" && n.Schema != "pg_catalog" && n.Schema != b.Snapshot.SchemaOfBuiltInType(t) {
		return b.userType(n)
	}
	mod, err := b.resolveTypmod(n, t)
	if err != nil {
		return col, err
	}
	if n.ArrayDims > 0 {
		if t = t.ArrayType(); t.OID() == 0 {
			return col, b.errorf(n.Pos(), dberr.UndefinedObject, "type \"%s[]\" does not exist", n.Name)
		}
	}
	col.Type = t.WithMod(mod)
	return col, nil
}

// resolveTypmod converts type modifiers to PostgreSQL's typmod, which is -1 if there are none.
func (b *binder) resolveTypmod(n *ast.TypeName, t value.Type) (int32, error) {
	mods := make([]int32, len(n.Mods))
	for i, m := range n.Mods {
		neg := false
		if u, ok := m.(*ast.Unary); ok && u.Op == "-" {
			neg, m = true, u.X
		}
		l, ok := m.(*ast.Literal)
		if !ok || l.Kind != ast.IntLiteral {
			return 0, b.errorf(n.Pos(), dberr.SyntaxError, "type modifiers must be simple constants or identifiers")
		}
		mods[i] = l.Int
		if neg {
			mods[i] = -l.Int
		}
	}
	one := func() (int32, error) {
		if len(mods) != 1 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "invalid type modifier")
		}
		return mods[0], nil
	}
	switch t.Kind {
	case value.Interval:
		return b.intervalTypmod(n, mods)
	}
	if len(mods) == 0 {
		if t.Kind == value.Bpchar && n.Schema == "pg_catalog" {
			return -1, nil
		}
		return -1, nil
	}
	switch t.Kind {
	case value.Varchar, value.Bpchar:
		m, err := one()
		if err != nil {
			return 0, err
		}
		name := "varchar"
		if t.Kind == value.Bpchar {
			name = "char"
		}
		if m < 1 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "length for type %s must be at least 1", name)
		}
		if m > 10485760 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "length for type %s cannot exceed 10485760", name)
		}
		return m + 4, nil
	case value.Numeric:
		if len(mods) > 2 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "invalid NUMERIC type modifier")
		}
		p, s := mods[0], int32(0)
		if p < 1 || p > 1000 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "NUMERIC precision %d must be between 1 and 1000", p)
		}
		if len(mods) == 2 {
			if s = mods[1]; s < -1000 || s > 1000 {
				return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "NUMERIC scale %d must be between -1000 and 1000", s)
			}
		}
		return p<<16 | s&0x7ff + 4, nil
	case value.Time, value.TimeTZ, value.Timestamp, value.Timestamptz:
		m, err := one()
		if err != nil {
			return 0, err
		}
		if m < 0 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "%s precision must not be negative", value.FormatType(t))
		}
		return min(m, 6), nil
	case value.Bit, value.Varbit:
		m, err := one()
		switch {
		case err != nil:
			return 0, err
		case m < 1:
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "length for type %s must be at least 1", t.Kind)
		case m > 83886080:
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "length for type %s cannot exceed 83886080", t.Kind)
		}
		return m, nil
	case value.Vector, value.HalfVec:
		m, err := one()
		switch {
		case err != nil:
			return 0, err
		case m < 1:
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "dimensions for type %s must be at least 1", t.Kind)
		case m > value.MaxVectorDims:
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "dimensions for type %s cannot exceed %d", t.Kind, value.MaxVectorDims)
		}
		return m, nil
	}
	return 0, b.errorf(n.Pos(), dberr.SyntaxError, "type modifier is not allowed for type \"%s\"", n.Name)
}

const (
	intervalFullRange     = 0x7fff
	intervalFullPrecision = 0xffff
)

func (b *binder) intervalTypmod(n *ast.TypeName, mods []int32) (int32, error) {
	if len(mods) == 0 && n.Interval == 0 {
		return -1, nil
	}
	fields, precision := int32(intervalFullRange), int32(intervalFullPrecision)
	if n.Interval != 0 {
		fields = int32(n.Interval)
	}
	if len(mods) > 0 {
		if precision = mods[len(mods)-1]; precision < 0 {
			return 0, b.errorf(n.Pos(), dberr.InvalidParameterValue, "INTERVAL(%d) precision must not be negative", precision)
		}
		precision = min(precision, 6)
	}
	return fields<<16 | precision, nil
}
