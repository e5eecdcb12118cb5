package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Guard is the constraints of a domain. Values of a domain have the type that it is over; what
// makes them the domain's is that they have passed its Guard.
type Guard struct {
	OID          uint32 // of the domain, or of its arrays
	Schema, Name string
	Elements     bool // the rules are for each element of an array
	Rules        []Rule
}

// Rule is a condition over Guarded that must not be false. Without a name it is NOT NULL.
type Rule struct {
	Name string
	Cond Expr
}

// Guarded is VALUE in a Rule.
func Guarded(t value.Type) Expr { return &Call{Func: guardedFunc, Typ: t} }

// IsGuarded reports whether e is what Guarded returns.
func IsGuarded(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Func == guardedFunc
}

// guardHead is how many arguments of a guard's call come before the rules, which take two each.
const guardHead = 5

// Over returns the expression that yields x, which it evaluates once, or fails.
func (g *Guard) Over(x Expr) Expr {
	constant := func(v value.Value) Expr { return &Const{Value: v, Typ: v.Type()} }
	args := []Expr{
		x, constant(value.NewInt(value.OID, int64(g.OID))), constant(value.NewText(g.Schema)), constant(value.NewText(g.Name)),
		constant(value.NewBool(g.Elements)),
	}
	for _, r := range g.Rules {
		args = append(args, constant(value.NewText(r.Name)), r.Cond)
	}
	return &Call{Func: guardFunc, Args: args, Typ: x.Type()}
}

// GuardOf returns what e is a guard over, and the guard's OID; nil if it is none.
func GuardOf(e Expr) (Expr, uint32) {
	if c, ok := e.(*Call); ok && c.Func == guardFunc && len(c.Args) >= guardHead {
		if oid, ok := c.Args[1].(*Const); ok {
			return c.Args[0], uint32(oid.Value.Int())
		}
	}
	return nil, 0
}

func (k *compiler) guard(e *Call) (Func, error) {
	if len(e.Args) < guardHead || (len(e.Args)-guardHead)%2 != 0 {
		return nil, dberr.New(dberr.Internal, "the guard of a domain has %d arguments", len(e.Args))
	}
	k.guards++
	rest, err := k.all(e.Args[2:])
	if k.guards--; err != nil {
		return nil, err
	}
	x, err := k.compile(e.Args[0])
	schema, name, elements, rules := rest[0], rest[1], rest[2], rest[3:]
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := x(c, b, row)
		if err != nil {
			return null, err
		}
		constant := func(f Func) value.Value { v, _ := f(c, b, row); return v }
		base, outer := len(c.Stack), c.Guarded
		defer func() { c.Stack, c.Guarded = c.Stack[:base], outer }()
		if !constant(elements).Bool() {
			c.Stack = append(c.Stack, v)
		} else if v.Kind() == value.Array {
			c.Stack = value.ArrayElems(v, c.Stack)
		}
		for c.Guarded = base; c.Guarded < len(c.Stack); c.Guarded++ {
			for i := 0; i < len(rules); i += 2 {
				if ok, err := rules[i+1](c, b, row); err != nil {
					return null, err
				} else if ok == falseVal {
					return null, violated(constant(schema).Str(), constant(name).Str(), constant(rules[i]).Str())
				}
			}
		}
		return v, nil
	}, err
}

func violated(schema, domain, rule string) error {
	e := dberr.New(dberr.CheckViolation, "value for domain %s violates check constraint \"%s\"", QuoteIdent(domain), rule)
	if rule == "" {
		e = dberr.New(dberr.NotNullViolation, "domain %s does not allow null values", QuoteIdent(domain))
	}
	e.Schema, e.Type, e.Constraint = schema, domain, rule
	return e
}
