package jsonpath

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/regexp"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/numeric"
)

// truth is the outcome of a predicate.
type truth uint8

const (
	isFalse truth = iota
	isTrue
	isUnknownTruth
)

// maxPathItems limits the number of items that one step of a path may yield.
const maxPathItems = 1 << 20

// pathRun evaluates a path over one document. In lax mode, arrays are unwrapped where a single item
// is expected, and a missing item yields nothing. In strict mode both cases are errors.
type pathRun struct {
	c      *fn.Ctx
	strict bool
	root   value.Node
	vars   value.Node
	last   []int // sizes of the arrays being subscripted
}

func jsonFromBuilder(build func(b *value.JSONBuilder)) value.Value {
	var b value.JSONBuilder
	build(&b)
	v, err := b.Done()
	if err != nil {
		return null
	}
	return v
}

func jsonString(s string) value.Value {
	return jsonFromBuilder(func(b *value.JSONBuilder) { b.Str(s) })
}

func jsonNumber(n value.Value) value.Value {
	return jsonFromBuilder(func(b *value.JSONBuilder) { b.Number(n) })
}

func rootNode(v value.Value) value.Node { return value.JSONRoot(v) }

// eval returns the items that a step yields. On error it also returns the items found so far, which
// may be enough for an existence check.
func (r *pathRun) eval(s *pathStep, cur value.Node) ([]value.Node, error) {
	switch s.op {
	case pathRoot:
		return []value.Node{r.root}, nil
	case pathCurrent:
		return []value.Node{cur}, nil
	case pathLiteral:
		return []value.Node{rootNode(s.lit)}, nil
	case pathVar:
		n := r.vars.Field(s.name)
		if n.Kind() == value.NodeAbsent {
			return nil, dberr.New(dberr.UndefinedObject, "could not find jsonpath variable \"%s\"", s.name)
		}
		return []value.Node{n}, nil
	case pathLast:
		n := r.last[len(r.last)-1] - 1
		return []value.Node{rootNode(jsonNumber(value.NumericFromInt64(int64(n))))}, nil
	case pathAdd, pathSub, pathMul, pathDiv, pathMod:
		return r.evalArithmetic(s, cur)
	case pathPlus, pathMinus:
		return r.evalSign(s, cur)
	}
	if s.isPredicate() {
		t, err := r.evalPredicate(s, cur)
		if err != nil {
			return nil, err
		}
		return []value.Node{rootNode(jsonFromBuilder(func(b *value.JSONBuilder) {
			if t == isUnknownTruth {
				b.Null()
			} else {
				b.Bool(t == isTrue)
			}
		}))}, nil
	}
	items, failed := r.eval(s.x, cur)
	var out []value.Node
	for _, n := range items {
		var err error
		if out, err = r.applyAccessor(out, s, n, true); err != nil {
			return out, err
		}
		if len(out) > maxPathItems {
			return nil, dberr.New(dberr.ProgramLimitExceeded, "jsonpath yields more than %d items", maxPathItems)
		}
	}
	return out, failed
}

// unwrapsArrays reports whether the accessor is applied to an array's elements in lax mode.
func (s *pathStep) unwrapsArrays() bool {
	switch s.op {
	case pathKey, pathAnyKey, pathFilter:
		return true
	case pathMethod:
		return s.name != "type" && s.name != "size"
	}
	return false
}

// applyAccessor appends to out the items that accessor s selects from n.
func (r *pathRun) applyAccessor(out []value.Node, s *pathStep, n value.Node, unwrap bool) ([]value.Node, error) {
	if unwrap && !r.strict && n.Kind() == value.NodeArray && s.unwrapsArrays() {
		var err error
		for i := range n.Len() {
			if out, err = r.applyAccessor(out, s, n.Elem(i), false); err != nil {
				return out, err
			}
		}
		return out, nil
	}
	switch s.op {
	case pathKey:
		return r.applyKey(out, s, n)
	case pathAnyKey:
		if n.Kind() != value.NodeObject {
			if r.strict {
				return out, dberr.New(dberr.SQLJSONObjectNotFound, "jsonpath wildcard member accessor can only be applied to an object")
			}
			return out, nil
		}
		for i := range n.Len() {
			out = append(out, n.Field(n.Key(i)))
		}
	case pathAnyElem:
		if n.Kind() != value.NodeArray {
			if r.strict {
				return out, dberr.New(dberr.SQLJSONArrayNotFound, "jsonpath wildcard array accessor can only be applied to an array")
			}
			return append(out, n), nil
		}
		for i := range n.Len() {
			out = append(out, n.Elem(i))
		}
	case pathSubscript:
		return r.applySubscript(out, s, n)
	case pathAnyLevel:
		return r.applyLevels(out, s, n, 0)
	case pathFilter:
		t, err := r.evalPredicate(s.y, n)
		if err != nil {
			return out, err
		}
		if t == isTrue {
			out = append(out, n)
		}
	case pathMethod:
		return r.applyMethod(out, s, n)
	}
	return out, nil
}

func (r *pathRun) applyKey(out []value.Node, s *pathStep, n value.Node) ([]value.Node, error) {
	if n.Kind() != value.NodeObject {
		if r.strict {
			return out, dberr.New(dberr.SQLJSONMemberNotFound, "jsonpath member accessor can only be applied to an object")
		}
		return out, nil
	}
	x := n.Field(s.name)
	if x.Kind() == value.NodeAbsent {
		if r.strict {
			return out, dberr.New(dberr.SQLJSONMemberNotFound, "JSON object does not contain key \"%s\"", s.name)
		}
		return out, nil
	}
	return append(out, x), nil
}

func (r *pathRun) applyLevels(out []value.Node, s *pathStep, n value.Node, level int) ([]value.Node, error) {
	leaf := n.Kind() != value.NodeObject && n.Kind() != value.NodeArray
	if level >= s.from && s.from >= 0 && (s.upto < 0 || level <= s.upto) || s.from < 0 && leaf && level > 0 {
		out = append(out, n)
	}
	if s.upto >= 0 && level >= s.upto || len(out) > maxPathItems {
		return out, nil
	}
	var err error
	for i := range n.Len() {
		var x value.Node
		switch n.Kind() {
		case value.NodeObject:
			x = n.Field(n.Key(i))
		case value.NodeArray:
			x = n.Elem(i)
		default:
			continue
		}
		if out, err = r.applyLevels(out, s, x, level+1); err != nil {
			return out, err
		}
	}
	return out, nil
}

func (r *pathRun) applySubscript(out []value.Node, s *pathStep, n value.Node) ([]value.Node, error) {
	size := 1
	array := n.Kind() == value.NodeArray
	if array {
		size = n.Len()
	} else if r.strict {
		return out, dberr.New(dberr.SQLJSONArrayNotFound, "jsonpath array accessor can only be applied to an array")
	}
	r.last = append(r.last, size)
	defer func() { r.last = r.last[:len(r.last)-1] }()
	for _, sub := range s.subs {
		from, err := r.evalIndex(sub.from, n)
		if err != nil {
			return out, err
		}
		to := from
		if sub.to != nil {
			if to, err = r.evalIndex(sub.to, n); err != nil {
				return out, err
			}
		}
		if r.strict && (from < 0 || from > to || to >= int64(size)) {
			return out, dberr.New(dberr.InvalidSQLJSONSubscript, "jsonpath array subscript is out of bounds")
		}
		for i := max(from, 0); i <= to && i < int64(size); i++ {
			if array {
				out = append(out, n.Elem(int(i)))
			} else {
				out = append(out, n)
			}
		}
	}
	return out, nil
}

func (r *pathRun) evalIndex(s *pathStep, cur value.Node) (int64, error) {
	items, err := r.eval(s, cur)
	if err != nil {
		return 0, err
	}
	if len(items) != 1 || items[0].Kind() != value.NodeNumber {
		return 0, dberr.New(dberr.InvalidSQLJSONSubscript, "jsonpath array subscript is not a single numeric value")
	}
	n, err := value.NumericTrunc(items[0].Number(), 0)
	if err != nil {
		return 0, err
	}
	i, err := value.NumericToInt64(n, "integer")
	if err != nil || i != int64(int32(i)) {
		return 0, dberr.New(dberr.InvalidSQLJSONSubscript, "jsonpath array subscript is out of integer range")
	}
	return i, nil
}

func (r *pathRun) applyMethod(out []value.Node, s *pathStep, n value.Node) ([]value.Node, error) {
	switch s.name {
	case "type":
		return append(out, rootNode(jsonString(value.JSONTypeOf(n)))), nil
	case "size":
		size := 1
		if n.Kind() == value.NodeArray {
			size = n.Len()
		} else if r.strict {
			return out, dberr.New(dberr.SQLJSONArrayNotFound, "jsonpath item method .size() can only be applied to an array")
		}
		return append(out, rootNode(jsonNumber(value.NumericFromInt64(int64(size))))), nil
	case "keyvalue":
		return r.keyValue(out, n)
	}
	var x value.Value
	switch {
	case n.Kind() == value.NodeNumber:
		x = n.Number()
	case n.Kind() == value.NodeString && s.name == "double":
		f, err := value.Parse(value.Of(value.Float8), n.Str(), nil)
		if err != nil {
			return out, dberr.New(dberr.NonNumericSQLJSONItem, "string argument of jsonpath item method .double() is not a valid representation of a double precision number")
		}
		if x, err = value.NumericFromFloat(value.Float8, f.Float()); err != nil {
			return out, err
		}
		if value.NumericIsNaN(x) || value.NumericIsInf(x, 0) {
			return out, dberr.New(dberr.NonNumericSQLJSONItem, "string argument of jsonpath item method .double() is not a valid representation of a double precision number")
		}
	case s.name == "double":
		return out, dberr.New(dberr.NonNumericSQLJSONItem, "jsonpath item method .double() can only be applied to a string or numeric value")
	default:
		return out, dberr.New(dberr.NonNumericSQLJSONItem, "jsonpath item method .%s() can only be applied to a numeric value", s.name)
	}
	var err error
	switch s.name {
	case "abs":
		x = value.NumericAbs(x)
	case "floor":
		x, err = numeric.Floor(x)
	case "ceiling":
		x, err = numeric.Ceil(x)
	}
	return append(out, rootNode(jsonNumber(x))), err
}

func (r *pathRun) keyValue(out []value.Node, n value.Node) ([]value.Node, error) {
	if n.Kind() != value.NodeObject {
		return out, dberr.New(dberr.SQLJSONObjectNotFound, "jsonpath item method .keyvalue() can only be applied to an object")
	}
	for i := range n.Len() {
		key := n.Key(i)
		out = append(out, rootNode(jsonFromBuilder(func(b *value.JSONBuilder) {
			b.BeginObject()
			b.Key("id")
			b.Int(0)
			b.Key("key")
			b.Str(key)
			b.Key("value")
			b.Node(n.Field(key))
			b.End()
		})))
	}
	return out, nil
}

// evalUnwrapped evaluates an operand and, in lax mode, unwraps arrays in the result.
func (r *pathRun) evalUnwrapped(s *pathStep, cur value.Node) ([]value.Node, error) {
	items, err := r.eval(s, cur)
	if err != nil || r.strict {
		return items, err
	}
	var out []value.Node
	for _, n := range items {
		if n.Kind() != value.NodeArray {
			out = append(out, n)
			continue
		}
		for i := range n.Len() {
			out = append(out, n.Elem(i))
		}
	}
	return out, nil
}

var pathOperators = map[pathOp]string{pathAdd: "+", pathSub: "-", pathMul: "*", pathDiv: "/", pathMod: "%"}

func (r *pathRun) evalArithmetic(s *pathStep, cur value.Node) ([]value.Node, error) {
	var nums [2]value.Value
	for i, side := range []*pathStep{s.x, s.y} {
		items, err := r.evalUnwrapped(side, cur)
		if err != nil {
			return nil, err
		}
		if len(items) != 1 || items[0].Kind() != value.NodeNumber {
			return nil, dberr.New(dberr.SingletonSQLJSONItemRequired, "%s operand of jsonpath operator %s is not a single numeric value",
				[]string{"left", "right"}[i], pathOperators[s.op])
		}
		nums[i] = items[0].Number()
	}
	var n value.Value
	var err error
	switch s.op {
	case pathAdd:
		n, err = numeric.Add(nums[0], nums[1])
	case pathSub:
		n, err = numeric.Sub(nums[0], nums[1])
	case pathMul:
		n, err = numeric.Mul(nums[0], nums[1])
	case pathDiv:
		n, err = numeric.Div(nums[0], nums[1])
	default:
		n, err = numeric.Mod(nums[0], nums[1])
	}
	if err != nil {
		return nil, err
	}
	return []value.Node{rootNode(jsonNumber(n))}, nil
}

func (r *pathRun) evalSign(s *pathStep, cur value.Node) ([]value.Node, error) {
	items, err := r.evalUnwrapped(s.x, cur)
	for i, n := range items {
		if n.Kind() != value.NodeNumber {
			op := "+"
			if s.op == pathMinus {
				op = "-"
			}
			return items[:i], dberr.New(dberr.SQLJSONNumberNotFound, "operand of unary jsonpath operator %s is not a numeric value", op)
		}
		if s.op == pathMinus {
			items[i] = rootNode(jsonNumber(value.NumericNeg(n.Number())))
		}
	}
	return items, err
}

// evalForExistence is eval for a caller that only asks whether there is any item. In lax mode
// the search ends at the first item, so that later errors do not matter.
func (r *pathRun) evalForExistence(s *pathStep, cur value.Node) (items []value.Node, err error) {
	if r.strict {
		return r.eval(s, cur)
	}
	if s.op == pathPlus || s.op == pathMinus { // the search passes over operands that are not numbers
		items, err = r.evalUnwrapped(s.x, cur)
		items = slices.DeleteFunc(items, func(n value.Node) bool { return n.Kind() != value.NodeNumber })
	} else {
		items, err = r.eval(s, cur)
	}
	if len(items) > 0 {
		return items, nil
	}
	return nil, err
}

// isFatal reports whether an error is about the path or a limit, and not about the document.
// Neither a predicate nor the argument "silent" suppresses such an error.
func isFatal(err error) bool {
	code := dberr.CodeOf(err)
	return code == dberr.UndefinedObject || code == dberr.ProgramLimitExceeded
}

// unknownUnlessFatal returns the outcome of a predicate whose operand has failed.
func unknownUnlessFatal(err error) (truth, error) {
	if isFatal(err) {
		return isUnknownTruth, err
	}
	return isUnknownTruth, nil
}

// evalPredicate evaluates a predicate. An error inside the predicate makes the result unknown.
func (r *pathRun) evalPredicate(s *pathStep, cur value.Node) (truth, error) {
	switch s.op {
	case pathAnd, pathOr:
		x, err := r.evalPredicate(s.x, cur)
		decide := isFalse
		if s.op == pathOr {
			decide = isTrue
		}
		if err != nil || x == decide {
			return x, err
		}
		y, err := r.evalPredicate(s.y, cur)
		if err != nil || y == decide || x != isUnknownTruth {
			return y, err
		}
		return isUnknownTruth, nil
	case pathNot:
		x, err := r.evalPredicate(s.x, cur)
		switch x {
		case isTrue:
			x = isFalse
		case isFalse:
			x = isTrue
		}
		return x, err
	case pathIsUnknown:
		x, err := r.evalPredicate(s.x, cur)
		return truthOf(x == isUnknownTruth), err
	case pathExists:
		items, err := r.evalForExistence(s.x, cur)
		if err != nil {
			return unknownUnlessFatal(err)
		}
		return truthOf(len(items) > 0), nil
	}
	return r.evalComparison(s, cur)
}

func truthOf(b bool) truth {
	if b {
		return isTrue
	}
	return isFalse
}

// evalComparison tests all pairs of items. The result is true if any pair is true, except that in strict
// mode any unknown pair makes it unknown.
func (r *pathRun) evalComparison(s *pathStep, cur value.Node) (truth, error) {
	left, err := r.evalUnwrapped(s.x, cur)
	if err != nil {
		return unknownUnlessFatal(err)
	}
	right := []value.Node{{}}
	if s.y != nil {
		if right, err = r.evalUnwrapped(s.y, cur); err != nil {
			return unknownUnlessFatal(err)
		}
	}
	found, failed := false, false
	for _, a := range left {
		for _, b := range right {
			switch t := r.comparePair(s, a, b); {
			case t == isUnknownTruth && r.strict:
				return isUnknownTruth, nil
			case t == isUnknownTruth:
				failed = true
			case t == isTrue && !r.strict:
				return isTrue, nil
			case t == isTrue:
				found = true
			}
		}
	}
	switch {
	case found:
		return isTrue, nil
	case failed:
		return isUnknownTruth, nil
	}
	return isFalse, nil
}

func (r *pathRun) comparePair(s *pathStep, a, b value.Node) truth {
	switch s.op {
	case pathLike:
		if a.Kind() != value.NodeString {
			return isUnknownTruth
		}
		flags, err := pathRegexFlags(s.name)
		if err != nil {
			return isUnknownTruth
		}
		re, err := regexp.Compile(s.lit.Str(), flags)
		if err != nil {
			return isUnknownTruth
		}
		return truthOf(re.MatchString(a.Str()))
	case pathStarts:
		if a.Kind() != value.NodeString || b.Kind() != value.NodeString {
			return isUnknownTruth
		}
		return truthOf(strings.HasPrefix(a.Str(), b.Str()))
	}
	op := []compare.Op{compare.EQ, compare.NE, compare.LT, compare.LE, compare.GT, compare.GE}[s.op-pathEQ]
	if a.Kind() != b.Kind() {
		if a.Kind() == value.NodeNull || b.Kind() == value.NodeNull {
			return truthOf(op == compare.NE)
		}
		return isUnknownTruth
	}
	switch a.Kind() {
	case value.NodeNull:
		return truthOf(op.Holds(0))
	case value.NodeString:
		return truthOf(op.Holds(strings.Compare(a.Str(), b.Str())))
	case value.NodeNumber:
		return truthOf(op.Holds(value.Compare(a.Number(), b.Number())))
	case value.NodeBool:
		x, y := value.NewBool(a.Bool()).Int(), value.NewBool(b.Bool()).Int()
		return truthOf(op.Holds(compare.Ints(x, y)))
	}
	return isUnknownTruth
}
