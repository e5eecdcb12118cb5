package jsonpath

import (
	"strings"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// pathCacheSize is the maximum number of parsed paths that pathCache keeps.
const pathCacheSize = 256

var pathCache struct {
	sync.RWMutex
	m map[string]*jsonPathExpr
}

func cachedPath(s string) (*jsonPathExpr, error) {
	pathCache.RLock()
	p := pathCache.m[s]
	pathCache.RUnlock()
	if p != nil {
		return p, nil
	}
	p, err := parseJSONPath(s)
	if err != nil {
		return nil, err
	}
	pathCache.Lock()
	if pathCache.m == nil || len(pathCache.m) >= pathCacheSize {
		pathCache.m = map[string]*jsonPathExpr{}
	}
	pathCache.m[strings.Clone(s)] = p
	pathCache.Unlock()
	return p, nil
}

// runPath evaluates a path. args holds the document, the path, and optionally the variables and the
// silent flag. If an error was suppressed, ok is false and items holds the items found before it.
// If exists is set, lax mode ignores errors after the first item.
func runPath(c *fn.Ctx, args []value.Value, silent, exists bool) (items []value.Node, ok bool, err error) {
	p, err := cachedPath(args[1].Str())
	if err != nil {
		return nil, false, err
	}
	r := &pathRun{c: c, strict: p.strict, root: value.JSONRoot(args[0])}
	if len(args) > 2 {
		r.vars = value.JSONRoot(args[2])
		if r.vars.Kind() != value.NodeObject {
			return nil, false, dberr.New(dberr.InvalidParameterValue, "\"vars\" argument is not an object").
				WithDetail("Jsonpath parameters should be encoded as key-value pairs of \"vars\" object.")
		}
		silent = silent || args[3].Bool()
	}
	if exists {
		items, err = r.evalForExistence(p.root, r.root)
	} else {
		items, err = r.eval(p.root, r.root)
	}
	if err != nil && silent && !isFatal(err) {
		return items, false, nil
	}
	return items, err == nil, err
}

func jsonPathExists(silent bool) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		items, ok, err := runPath(c, args, silent, true)
		if err != nil || !ok {
			return null, err
		}
		return value.NewBool(len(items) > 0), nil
	}
}

func jsonPathMatch(silent bool) fn.FN {
	return func(c *fn.Ctx, args []value.Value) (value.Value, error) {
		items, ok, err := runPath(c, args, silent, false)
		if err != nil || !ok {
			return null, err
		}
		if len(items) == 1 {
			switch items[0].Kind() {
			case value.NodeBool:
				return value.NewBool(items[0].Bool()), nil
			case value.NodeNull:
				return null, nil
			}
		}
		if silent || len(args) > 3 && args[3].Bool() {
			return null, nil
		}
		return null, dberr.New(dberr.SingletonSQLJSONItemRequired, "single boolean result is expected")
	}
}

func jsonPathQuery(c *fn.Ctx, args []value.Value) (fn.Rows, error) {
	items, _, err := runPath(c, args, false, false)
	if err != nil {
		return nil, err
	}
	rows := &fn.Values{}
	for _, n := range items {
		rows.Vals = append(rows.Vals, n.Value())
	}
	return rows, nil
}

func jsonPathQueryArray(c *fn.Ctx, args []value.Value) (value.Value, error) {
	items, _, err := runPath(c, args, false, false)
	if err != nil {
		return null, err
	}
	var b value.JSONBuilder
	b.BeginArray()
	for _, n := range items {
		b.Node(n)
	}
	b.End()
	return b.Done()
}

func jsonPathQueryFirst(c *fn.Ctx, args []value.Value) (value.Value, error) {
	items, _, err := runPath(c, args, false, false)
	if err != nil || len(items) == 0 {
		return null, err
	}
	return items[0].Value(), nil
}
