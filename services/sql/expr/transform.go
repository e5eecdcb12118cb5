package expr

// Transform rewrites e from the top down. For each node, f returns a replacement and whether it is
// final. The children of a replacement that is not final are transformed in turn. Unchanged nodes
// are not copied.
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
