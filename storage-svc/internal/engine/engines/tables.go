package engines

import (
	"fmt"
	"sync"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/storage-svc/internal/engine"
)

// engineByName returns the engine with this name.
func engineByName(name catalog.Engine) engine.Engine {
	for _, e := range all {
		if e.Name() == name {
			return e
		}
	}
	return all[0]
}

// Check rejects an engine-specific operation on a collection of another engine.
func Check(a *plan.About, c *catalog.Collection) error {
	if !engine.Own(a) || a.Engine == c.Engine {
		return nil
	}
	return dberr.New(dberr.WrongObjectType, "%q is not %s", c.Name, engineByName(a.Engine).Noun())
}

// Tables caches the Tables of the descriptors in use. It is safe for concurrent use.
type Tables struct {
	mu sync.Mutex
	m  map[tableKey]engine.Table
}

type tableKey struct {
	id      catalog.ID
	version uint32
}

// maxTables limits the cache, which is cleared when it is full.
const maxTables = 4096

// Of returns the Table for a collection descriptor.
func (ts *Tables) Of(c *catalog.Collection) (engine.Table, error) {
	k := tableKey{c.ID, c.Version}
	ts.mu.Lock()
	t := ts.m[k]
	ts.mu.Unlock()
	if t != nil && t.Desc() == c {
		return t, nil
	}
	t, err := engineByName(c.Engine).Open(c)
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
