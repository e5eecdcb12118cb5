package match

import (
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/graph/graphdef"
	"nodedb.internal/gateway-svc/internal/planner/logical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// property is a value that all sources of an element provide under the same column ID.
type property struct {
	name   string
	column logical.Column
	// keyOf holds for each source the position in its key of the column that the property is, or -1.
	keyOf []int
}

// output is a column of a traversal that no source provides: the list of a property's values under a
// quantifier, the identity of an element if property is nil, or the length of the path if element is nil too.
type output struct {
	element  *element
	property *property
	column   logical.Column
}

// outputFor returns the column of an output, and adds the output if it is new.
func (pa *path) outputFor(e *element, prop *property, name string, t value.Type) expr.Expr {
	at := slices.IndexFunc(pa.extra, func(o output) bool { return o.element == e && o.property == prop })
	if at < 0 {
		at, pa.extra = len(pa.extra), append(pa.extra, output{e, prop, pa.of.Optimizer().NewColumn(name, t)})
	}
	return pa.extra[at].column.Ref()
}

// Property implements Variable. Outside its quantified segment, a variable stands for a list of
// elements, and the property is an array.
func (v *variable) Property(name string, offset int) (expr.Expr, error) {
	p, e := v.of, v.elements[0]
	if !slices.ContainsFunc(v.labeled, func(t *graphdef.Element) bool { return t.Property(name) != nil }) {
		return nil, p.Errorf(offset, dberr.UndefinedColumn, "property \"%s\" does not exist for variable \"%s\"", name, v.name)
	}
	prop, err := e.addProperty(name, func(t *graphdef.Element) ast.Expr { return t.Property(name) })
	switch {
	case err != nil:
		return nil, err
	case e.group == nil || e.group == p.inside:
		return prop.column.Ref(), nil
	case prop.column.Type.Kind == value.Array:
		return nil, p.Errorf(offset, dberr.FeatureNotSupported, "property \"%s\" is an array, so it cannot be listed for the repetitions of \"%s\"", name, v.name)
	}
	return e.path.outputFor(e, prop, prop.column.Name, prop.column.Type.ArrayType()), nil
}

// PathLength implements Variable.
func (v *variable) PathLength(offset int) (expr.Expr, error) {
	return nil, v.of.Errorf(offset, dberr.DatatypeMismatch, "the argument of path_length must be a path variable, but \"%s\" is an element variable", v.name)
}

// Property implements Variable.
func (pa *path) Property(name string, offset int) (expr.Expr, error) {
	return nil, pa.of.Errorf(offset, dberr.UndefinedColumn, "path variable \"%s\" has no property \"%s\"", pa.Variable, name)
}

// PathLength implements Variable.
func (pa *path) PathLength(int) (expr.Expr, error) {
	if pa.joined {
		return &expr.Const{Value: value.NewInt(value.Int4, int64(len(pa.segments))), Typ: value.Of(value.Int4)}, nil
	}
	return pa.outputFor(nil, nil, "path_length", value.Of(value.Int4)), nil
}

// addProperty returns a property of the element, and makes the sources provide it if it is new.
// definition returns its expression in one element table, or nil if it is NULL there.
func (e *element) addProperty(name string, definition func(*graphdef.Element) ast.Expr) (*property, error) {
	if at := slices.IndexFunc(e.properties, func(prop *property) bool { return prop.name == name }); at >= 0 {
		return e.properties[at], nil
	}
	p, prop := e.path.of, &property{name: name}
	var values []expr.Expr
	for _, s := range e.sources {
		x := definition(s.Element)
		if prop.keyOf = append(prop.keyOf, s.KeyPosition(x)); x == nil {
			continue
		}
		bound, err := s.table.Bind(x)
		if err != nil {
			return nil, err
		}
		values = append(values, bound)
	}
	t, err := e.propertyType(name, values, definition)
	if err != nil {
		return nil, err
	}
	prop.column = p.Optimizer().NewColumn(e.Variable+"."+name, t)
	for _, s := range e.sources {
		if definition(s.Element) == nil {
			s.provide(prop.column, &expr.Const{Typ: t})
			continue
		}
		s.provide(prop.column, values[0])
		values = values[1:]
	}
	e.properties = append(e.properties, prop)
	return prop, nil
}

// propertyType converts the values of a property to one type. If no table that can match has the
// property, the type comes from a table that only the labels allow.
func (e *element) propertyType(name string, values []expr.Expr, definition func(*graphdef.Element) ast.Expr) (value.Type, error) {
	switch p := e.path.of; len(values) {
	case 0:
		t := e.variable.labeled[slices.IndexFunc(e.variable.labeled, func(t *graphdef.Element) bool { return definition(t) != nil })]
		return p.TypeOf(t, definition(t))
	case 1:
		return values[0].Type(), nil
	default:
		return p.Unify("property "+name, values)
	}
}

// identity returns expressions that are equal for two elements of a variable if both have matched the
// same row. They are the key columns where possible, because a lookup can use those.
func (e *element) identity() (all []expr.Expr, _ error) {
	if len(e.sources) != 1 {
		return []expr.Expr{e.path.outputFor(e, nil, e.Variable, value.Of(value.Bytea))}, e.bindKeys()
	}
	for i, c := range e.sources[0].Key {
		// No property of the graph can have this name, because names contain no NUL.
		prop, err := e.addProperty("\x00"+strconv.Itoa(i), func(*graphdef.Element) ast.Expr { return graphdef.ColumnRef(c.Name) })
		if err != nil {
			return nil, err
		}
		prop.column.Name = e.Variable + "." + c.Name
		all = append(all, prop.column.Ref())
	}
	return all, nil
}

// bindKeys makes the sources provide their keys.
func (e *element) bindKeys() error {
	for _, s := range e.sources {
		if err := s.bindKey(e.path.of); err != nil {
			return err
		}
	}
	return nil
}

// propertyNames returns the names of all properties that the variable's labels allow.
func (v *variable) propertyNames() (names []string) {
	seen := map[string]bool{}
	for _, t := range v.labeled {
		for _, l := range t.Labels {
			for _, prop := range l.Properties {
				if !seen[prop.Name] {
					seen[prop.Name], names = true, append(names, prop.Name)
				}
			}
		}
	}
	return names
}
