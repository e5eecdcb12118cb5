package ast

// Start returns the byte offset at which an expression begins, including any operands to the left
// of its operator.
func Start(x Expr) At {
	for x != nil {
		at := At(x.Pos())
		var left Expr
		switch x := x.(type) {
		case *Binary:
			left = x.L
		case *And:
			left = x.Args[0]
		case *Or:
			left = x.Args[0]
		case *IsNull:
			left = x.X
		case *IsBool:
			left = x.X
		case *IsDistinct:
			left = x.L
		case *IsNormalized:
			left = x.X
		case *Between:
			left = x.X
		case *Like:
			left = x.X
		case *In:
			left = x.X
		case *Quantified:
			left = x.X
		case *Collate:
			left = x.X
		case *Field:
			left = x.X
		case *FieldStar:
			left = x.X
		case *Subscript:
			left = x.X
		case *Cast:
			if x.Style == CastOperator {
				left = x.X
			}
		case *Func:
			switch x.Syntax {
			case AtTimeZoneCall:
				left = x.Args[1]
			case OverlapsCall:
				left = x.Args[0]
			}
		}
		if left == nil {
			return at
		}
		x = left
	}
	return -1
}
