package expr

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// CASE x WHEN and NULLIF use their operand several times, but must evaluate it only once if it is
// volatile. WithOperand evaluates it, and Operand stands for its value.
const (
	withOperandFunc FuncID = 20411
	operandFunc     FuncID = 20412
)

// Operand returns the placeholder for the value of the closest enclosing WithOperand. It counts as
// volatile, so the planner neither folds it nor moves it.
func Operand(t value.Type) Expr { return &Call{Func: operandFunc, Typ: t} }

// WithOperand returns an expression that evaluates operand once and then yields body, in which
// Operand stands for that value.
func WithOperand(operand, body Expr) Expr {
	return &Call{Func: withOperandFunc, Args: []Expr{operand, body}, Typ: body.Type()}
}

// IsWithOperand reports whether e is a result of WithOperand.
func IsWithOperand(e *Call) bool { return e.Func == withOperandFunc }

func (k *compiler) withOperand(e *Call) (Func, error) {
	if len(e.Args) != 2 {
		return nil, dberr.New(dberr.Internal, "with_operand has %d arguments", len(e.Args))
	}
	operand, err := k.compile(e.Args[0])
	if err != nil {
		return nil, err
	}
	k.operands++
	body, err := k.compile(e.Args[1])
	k.operands--
	return func(c *Ctx, b *value.Batch, row int) (value.Value, error) {
		v, err := operand(c, b, row)
		if err != nil {
			return null, err
		}
		outer := c.Operand
		c.Operand = v
		v, err = body(c, b, row)
		c.Operand = outer
		return v, err
	}, err
}
