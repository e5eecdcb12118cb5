package planner

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

var (
	boolType    = value.Of(value.Bool)
	textType    = value.Of(value.Text)
	int4Type    = value.Of(value.Int4)
	int8Type    = value.Of(value.Int8)
	jsonbType   = value.Of(value.JSONB)
	unknownType = value.Of(value.Unknown)
)

// bindExpr binds an expression. A literal or parameter whose type is not determined yet has kind
// Unknown.
func (b *binder) bindExpr(s *scope, e ast.Expr) (expr.Expr, error) {
	if err := b.enterNesting(e.Pos()); err != nil {
		return nil, err
	}
	defer b.leaveNesting()
	switch e := e.(type) {
	case *ast.ColumnRef:
		if x, err := b.bindVariable(s, e); x != nil || err != nil {
			return x, err
		}
		x, err := b.columnRef(s, e)
		if err == nil && b.defining != nil {
			b.defineColumn(s, e, x)
		}
		b.repeated.noteColumn(e, x)
		return x, err
	case *ast.Literal:
		return b.bindLiteral(e)
	case *ast.Param:
		return b.bindParam(e.Number, e.Pos())
	case *ast.Unary:
		return b.bindUnary(s, e)
	case *ast.Binary:
		return b.bindBinary(s, e)
	case *ast.And:
		args, err := b.bindConditions(s, e.Args, "AND")
		return &expr.And{Args: args}, err
	case *ast.Or:
		args, err := b.bindConditions(s, e.Args, "OR")
		return &expr.Or{Args: args}, err
	case *ast.Not:
		x, err := b.bindCondition(s, e.X, "NOT")
		if err != nil {
			return nil, err
		}
		return &expr.Not{X: x}, nil
	case *ast.IsNull:
		x, err := b.bindExpr(s, e.X)
		if err != nil {
			return nil, err
		}
		if _, param := x.(*expr.Param); !param {
			// A parameter is left untyped, because another use of it may determine its type.
			x = b.inferParamType(x, textType)
		}
		return &expr.IsNull{X: x, Negate: e.Not}, nil
	case *ast.IsBool:
		return b.isBool(s, e)
	case *ast.IsDistinct:
		return b.isDistinct(s, e)
	case *ast.Between:
		return b.bindBetween(s, e)
	case *ast.Like:
		return b.bindLike(s, e)
	case *ast.In:
		return b.bindIn(s, e)
	case *ast.Quantified:
		return b.bindQuantified(s, e)
	case *ast.Subquery:
		return b.bindSubquery(s, e)
	case *ast.ArrayCtor:
		return b.arrayCtor(s, e, value.Type{})
	case *ast.RowCtor:
		fields, err := b.rowFields(s, e)
		if err != nil {
			return nil, err
		}
		for i := range fields {
			if fields[i], err = b.rowField(fields[i], e.Pos()); err != nil {
				return nil, err
			}
		}
		return &expr.RowCtor{Fields: fields}, nil
	case *ast.Cast:
		return b.bindCast(s, e)
	case *ast.Func:
		return b.bindCall(s, e)
	case *ast.NamedArg:
		return nil, b.errorf(e.Pos(), dberr.SyntaxError, "named notation is not allowed here")
	case *ast.Collate:
		return b.bindCollate(s, e)
	case *ast.Case:
		return b.caseExpr(s, e)
	case *ast.Coalesce:
		s, done := s.withoutSetCalls("COALESCE")
		defer done()
		args, t, err := b.bindToCommonType(s, e.Args, "COALESCE", e.Pos())
		if err != nil {
			return nil, err
		}
		return &expr.Coalesce{Args: args, Typ: t}, nil
	case *ast.MinMax:
		what := "LEAST"
		if e.Greatest {
			what = "GREATEST"
		}
		args, t, err := b.bindToCommonType(s, e.Args, what, e.Pos())
		if err != nil {
			return nil, err
		}
		return &expr.MinMax{Greatest: e.Greatest, Args: args, Typ: t}, nil
	case *ast.NullIf:
		return b.nullIf(s, e)
	case *ast.Grouping:
		return b.groupingCall(s, e)
	case *ast.Field:
		return b.bindField(s, e)
	case *ast.Subscript:
		return b.bindSubscript(s, e)
	case *ast.SQLValue:
		return b.sqlValue(e)
	case *ast.Default:
		return nil, b.errorf(e.Pos(), dberr.SyntaxError, "DEFAULT is not allowed in this context")
	case *ast.Document:
		return b.bindDocument(s, e)
	case *ast.DocArray:
		return b.docArray(s, e)
	case *ast.IsNormalized:
		return nil, b.unsupportedError(e.Pos(), "IS NORMALIZED is not supported")
	case *ast.CurrentOf:
		return nil, b.unsupportedError(e.Pos(), "WHERE CURRENT OF is not supported")
	case *ast.XML:
		return nil, b.unsupportedError(e.Pos(), "XML functions are not supported")
	case *ast.FieldStar:
		return nil, b.unsupportedError(e.Pos(), "row expansion via \"*\" is not supported here")
	}
	return nil, b.unsupportedError(e.Pos(), "expression is not supported")
}

func (b *binder) bindLiteral(e *ast.Literal) (expr.Expr, error) {
	switch e.Kind {
	case ast.NullLiteral:
		return &expr.Const{Typ: unknownType}, nil
	case ast.BoolLiteral:
		return &expr.Const{Value: value.NewBool(e.Int != 0), Typ: boolType}, nil
	case ast.IntLiteral:
		return &expr.Const{Value: value.NewInt(value.Int4, int64(e.Int)), Typ: int4Type}, nil
	case ast.NumericLiteral:
		if n, err := strconv.ParseInt(e.Text, 10, 64); err == nil {
			if n == int64(int32(n)) {
				return &expr.Const{Value: value.NewInt(value.Int4, n), Typ: int4Type}, nil
			}
			return &expr.Const{Value: value.NewInt(value.Int8, n), Typ: int8Type}, nil
		}
		v, err := value.ParseNumeric(e.Text)
		if err != nil {
			return nil, b.withPosition(err, e.Pos())
		}
		return &expr.Const{Value: v, Typ: value.Of(value.Numeric)}, b.Meter.Add(len(v.Str()))
	case ast.StringLiteral:
		c := &expr.Const{Value: value.NewString(value.Unknown, e.Text), Typ: unknownType}
		b.literals = append(b.literals, literalRef{c, e.Pos()})
		return c, nil
	}
	base := "b"
	if e.Kind == ast.HexLiteral {
		base = "x"
	}
	v, err := value.Parse(value.Of(value.Bit), base+e.Text, nil)
	if err != nil {
		return nil, b.withPosition(err, e.Pos())
	}
	return &expr.Const{Value: v, Typ: value.Of(value.Bit)}, nil
}

// columnRef resolves a name of one to four parts.
func (b *binder) columnRef(s *scope, e *ast.ColumnRef) (expr.Expr, error) {
	if e.Star && len(e.Parts) > 0 {
		// In an expression, t.* stands for the whole row.
		schema, name := "", e.Parts[len(e.Parts)-1]
		if len(e.Parts) > 1 {
			schema = e.Parts[len(e.Parts)-2]
		}
		it, level, err := b.findItem(s, schema, name, e.Pos())
		if err != nil {
			return nil, err
		}
		if it == nil {
			return nil, b.noItem(s, schema, name, e.Pos())
		}
		if it.variable != nil {
			return nil, bareVariableError(b, it, e.Pos())
		}
		markCorrelated(s, level)
		return b.wholeRow(it, e.Pos()), nil
	}
	if e.Star {
		return nil, b.errorf(e.Pos(), dberr.SyntaxError, "row expansion via \"*\" is not supported here")
	}
	x, err := b.resolveColumnRef(s, e.Parts, e.Pos())
	if x == nil && b.routines.parameters != nil && b.inViews == 0 {
		if param, _ := b.resolveColumnRef(b.routines.parameters, e.Parts, e.Pos()); param != nil {
			return param, nil
		}
	}
	if err != nil || x != nil {
		return x, err
	}
	if len(e.Parts) == 1 {
		if s.clause == clauseDefault {
			return nil, b.errorf(e.Pos(), dberr.FeatureNotSupported, "cannot use column reference in DEFAULT expression")
		}
		return nil, b.noColumnRef(e, "\""+e.Parts[0]+"\"")
	}
	if x, err := b.columnAsCall(s, e); x != nil || err != nil {
		return x, err
	}
	return nil, b.noColumnRef(e, strings.Join(e.Parts, "."))
}

// noColumnRef returns the error for a name that does not resolve to a column. The argument what is the name as
// the message shows it.
func (b *binder) noColumnRef(e *ast.ColumnRef, what string) error {
	switch e.Parts[len(e.Parts)-1] {
	case "ctid", "xmin", "xmax", "cmin", "cmax", "tableoid":
		return b.unsupportedError(e.Pos(), "the system column %s is not supported", what)
	}
	return b.errorf(e.Pos(), dberr.UndefinedColumn, "column %s does not exist", what)
}

// resolveColumnRef finds the column with the given name parts. It returns nil if there is none.
func (b *binder) resolveColumnRef(s *scope, parts []string, offset int) (expr.Expr, error) {
	switch len(parts) {
	case 1:
		x, err := b.resolveColumn(s, parts[0], offset)
		if x != nil || err != nil {
			return x, err
		}
		// The bare name of a FROM item stands for its whole row.
		it, level, err := b.findItem(s, "", parts[0], offset)
		if it == nil || err != nil {
			return nil, err
		}
		if it.variable != nil {
			return nil, bareVariableError(b, it, offset)
		}
		markCorrelated(s, level)
		return b.wholeRow(it, offset), nil
	case 2:
		return b.resolveQualified(s, "", parts[0], parts[1], offset)
	case 3:
		return b.resolveQualified(s, parts[0], parts[1], parts[2], offset)
	}
	if parts[0] != b.Database {
		return nil, b.errorf(offset, dberr.FeatureNotSupported, "cross-database references are not implemented: %s", strings.Join(parts, "."))
	}
	return b.resolveQualified(s, parts[1], parts[2], parts[3], offset)
}

func (b *binder) wholeRow(it *scopeItem, offset int) expr.Expr {
	if it.whole != nil {
		return b.newColumnRef(it.whole, it.name, offset)
	}
	// The whole row of a function that returns one scalar column is that column.
	if it.scalar || len(it.cols) == 1 && it.cols[0].table == 0 && it.cols[0].name == it.name {
		return b.colExpr(it, &it.cols[0], offset)
	}
	r := &expr.RowCtor{}
	for i := range it.cols {
		if !it.cols[i].hidden {
			r.Fields = append(r.Fields, b.colExpr(it, &it.cols[i], offset))
			r.Names = append(r.Names, b.fieldName(it, &it.cols[i]))
		}
	}
	if it.side == nil || it.joined {
		return r
	}
	// If an outer join finds no match, the whole row is NULL, not a row of NULLs.
	var told expr.Expr
	if k := b.keyColumnOf(it); k != nil {
		told = b.newColumnRef(k, it.name, offset)
	} else {
		told = b.presenceColumn(it.side).Ref()
	}
	missing := &expr.IsNull{X: told}
	return &expr.Case{Whens: []expr.When{{Cond: missing, Then: &expr.Const{Typ: r.Type()}}}, Else: r, Typ: r.Type()}
}

// fieldName returns the name of a column within the whole row. The row of a table has the
// table's row type, whose fields column aliases do not rename.
func (b *binder) fieldName(it *scopeItem, c *scopeCol) string {
	if it.table != "" {
		if table := b.Snapshot.Collection(c.table); table != nil && table.Name == it.table && table.Column(c.attr) != nil {
			return table.Column(c.attr).Name
		}
	}
	return c.name
}

// keyColumnOf returns a primary key column of the item's table, or nil if the item has none.
func (b *binder) keyColumnOf(it *scopeItem) *scopeCol {
	if it.table == "" || len(it.cols) == 0 {
		return nil
	}
	coll := b.Snapshot.Collection(it.cols[0].table)
	if coll == nil || coll.HiddenKey {
		return nil
	}
	for i := range it.cols {
		if it.cols[i].attr == coll.PrimaryKey[0] && it.cols[i].merged == nil {
			return &it.cols[i]
		}
	}
	return nil
}

func (b *binder) bindConditions(s *scope, es []ast.Expr, what string) ([]expr.Expr, error) {
	args := make([]expr.Expr, len(es))
	for i, e := range es {
		x, err := b.bindCondition(s, e, what)
		if err != nil {
			return nil, err
		}
		args[i] = x
	}
	return args, nil
}

// bindCondition binds a boolean expression.
func (b *binder) bindCondition(s *scope, e ast.Expr, what string) (expr.Expr, error) {
	x, err := b.bindExpr(s, e)
	if err != nil {
		return nil, err
	}
	return b.coerceToBool(b.docAs(x, boolType), what, startOffset(e))
}

// vectorElem returns the element kind of int2vector or oidvector. It returns false for other types.
func vectorElem(t value.Type) (value.Kind, bool) {
	switch t.Kind {
	case value.Int2Vector:
		return value.Int2, true
	case value.OIDVector:
		return value.OID, true
	}
	return value.Null, false
}
