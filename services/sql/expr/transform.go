package expr

// Transform rebuilds e from the top down: each node is handed to f, which
// returns what stands in its place, and whether that is final; the parts of what
// is not final are transformed in turn. Nodes without a changed part are kept.
func Transform(e Expr, f func(Expr) (out Expr, final bool, err error)) (Expr, error) {
	if e == nil {
		return nil, nil
	}
	e, final, err := f(e)
	if err != nil || final {
		return e, err
	}
	parts := Children(nil, e)
	changed := false
	for i, x := range parts {
		y, err := Transform(x, f)
		if err != nil {
			return nil, err
		}
		if y != x {
			changed = true
		}
		parts[i] = y
	}
	if changed {
		e = withChildren(e, parts)
	}
	return e, nil
}
