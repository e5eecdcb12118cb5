package engines

import (
	"fmt"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

// named returns the engine of a name.
func named(name catalog.Engine) engine.Engine {
	for _, e := range all {
		if e.Name() == name {
			return e
		}
	}
	return all[0]
}

// Check refuses an engine's own operation on a collection that another engine keeps.
func Check(a *plan.About, c *catalog.Collection) error {
	if !engine.Own(a) || a.Engine == c.Engine {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "%q is not %s", c.Name, named(a.Engine).Noun())
}

// Tables keeps the Tables of the descriptors in use. It is safe for concurrent
// use.
type Tables struct {
	mu sync.Mutex
	m  map[tableKey]engine.Table
}

type tableKey struct {
	id      catalog.ID
	version uint32
}

// maxTables bounds the cache; a full one starts anew.
const maxTables = 4096

// Of returns the Table of a descriptor.
func (ts *Tables) Of(c *catalog.Collection) (engine.Table, error) {
	k := tableKey{c.ID, c.Version}
	ts.mu.Lock()
	t := ts.m[k]
	ts.mu.Unlock()
	if t != nil && t.Desc() == c {
		return t, nil
	}
	t, err := named(c.Engine).Open(c)
	if err != nil {
		return nil, fmt.Errorf("collection %q: %w", c.Name, err)
	}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.m == nil || len(ts.m) >= maxTables {
		ts.m = map[tableKey]engine.Table{}
	}
	ts.m[k] = t
	return t, nil
}
