package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Guard holds the constraints of a domain. A domain value has the domain's base type, and belongs
// to the domain because it has passed the Guard.
type Guard struct {
	OID          uint32 // of the domain or its array type
	Schema, Name string
	Elements     bool // the rules apply to each element of an array
	Rules        []Rule
}

// Rule is a domain constraint: a condition over Guarded that must not be false. A rule without a
// name is the NOT NULL constraint.
type Rule struct {
	Name string
	Cond Expr
}

// Guarded returns the placeholder for VALUE in a Rule.
func Guarded(t value.Type) Expr { return &Call{Func: guardedFunc, Typ: t} }

// IsGuarded reports whether e was built by Guarded.
func IsGuarded(e Expr) bool {
	c, ok := e.(*Call)
	return ok && c.Func == guardedFunc
}

// guardHead is the number of fixed arguments in a guard call. Two more arguments follow for each
// rule.
const guardHead = 5

// Over returns an expression that evaluates x once and yields it, or fails if it violates a rule.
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

// GuardOf returns the operand and the OID of a guard expression. It returns nil if e is not a
// guard.
func GuardOf(e Expr) (Expr, uint32) {
	if c, ok := e.(*Call); ok && c.Func == guardFunc && len(c.Args) >= guardHead {
		if oid, ok := c.Args[1].(*Const); ok {
			return c.Args[0], uint32(oid.Value.Int())
		}
	}
	return nil, 0
}

func (k *compiler) compileGuard(e *Call) (Func, error) {
	if len(e.Args) < guardHead || (len(e.Args)-guardHead)%2 != 0 {
		return nil, dberr.New(dberr.Internal, "the guard of a domain has %d arguments", len(e.Args))
	}
	k.guards++
	rest, err := k.compileList(e.Args[2:])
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
					return null, errDomainViolation(constant(schema).Str(), constant(name).Str(), constant(rules[i]).Str())
				}
			}
		}
		return v, nil
	}, err
}

func errDomainViolation(schema, domain, rule string) error {
	e := dberr.New(dberr.CheckViolation, "value for domain %s violates check constraint \"%s\"", QuoteIdent(domain), rule)
	if rule == "" {
		e = dberr.New(dberr.NotNullViolation, "domain %s does not allow null values", QuoteIdent(domain))
	}
	e.Schema, e.Type, e.Constraint = schema, domain, rule
	return e
}
