package fn

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"nodedb.internal/services/sql/value"
)

// Ctx holds everything besides the current row that an evaluation may use. Storage nodes set only
// Context, Env, Params and Types. A Ctx belongs to one goroutine.
type Ctx struct {
	Context context.Context // long loops poll it for cancellation
	Env     *value.Env
	Params  []value.Value
	Types   value.Types

	// The following fields are set only on gateways.
	TxnTime  time.Time // now(), current_timestamp
	StmtTime time.Time // statement_timestamp()
	Session  Session
	Catalog  Catalog
	// Sequences is nil if sequences cannot be used.
	Sequences Sequences
	// Routines is nil if user-defined functions cannot be called.
	Routines Routines
	// Memory is the execution's memory budget. Nil means unlimited.
	Memory Memory
	// Outer holds the rows of the enclosing queries, nearest last.
	Outer [][]value.Value
	// Subquery runs subplan id with Outer as its outer rows. It calls row for each result row until
	// row returns false.
	Subquery func(c *Ctx, id int, row func(vals []value.Value) (bool, error)) error
	// WeightedQuery returns a query of the function search as package bm25 encodes it, weighted with
	// one of the plan's sources of statistics.
	WeightedQuery func(source int, query string) (string, error)

	// Stack holds the arguments of the calls in progress. Only package expr uses it.
	Stack []value.Value
	// Guarded is the index in Stack of the value that a domain's constraints are checking.
	Guarded int
	// Operand is the value of the volatile operand of the CASE or NULLIF that is being evaluated.
	Operand value.Value
	// Random is the source for random() after setseed(). It is nil until then.
	Random *rand.Rand
	// fullEnv caches the result of TextEnv, and envOf is the Env that it was built from.
	fullEnv, envOf *value.Env
}

// Session provides the session information that SQL functions need.
type Session interface {
	User() string
	SessionUser() string
	Database() string
	SearchPath() []string // without the implicit pg_catalog
	Setting(name string) (string, bool)
	SetSetting(name, val string, local bool) error
	BackendPID() int32
	TransactionID() int64
	Query() string // the client's statement, also within a routine
}

// Catalog provides information about schema objects, by OID, to SQL functions.
type Catalog interface {
	// RegName returns the display name of an object, for regclass and related types. It returns ""
	// if the object does not exist.
	RegName(k value.Kind, oid uint32) string
	RegOID(k value.Kind, name string) (uint32, error)
	// Visible implements pg_table_is_visible and related functions.
	Visible(k value.Kind, oid uint32) (visible, exists bool)
	// Definition implements pg_get_indexdef, pg_get_constraintdef, pg_get_viewdef and related
	// functions. fn is the name of the SQL function.
	Definition(fn string, oid uint32, column int, pretty bool) (string, bool)
}

// Builtin looks up built-in types, functions and operators without a catalog. Package expr, which
// owns their tables, sets it during initialization.
var Builtin struct {
	Name func(k value.Kind, oid uint32) string
	OID  func(k value.Kind, name string) (uint32, error)
}

// Plain is like Text, but trims the padding of char(n) values, as a cast to text does.
func (c *Ctx) Plain(v value.Value) string {
	switch v.Kind() {
	case value.Bpchar:
		return strings.TrimRight(v.Str(), " ")
	}
	return c.Text(v)
}

// Text returns the text form of v as the session sees it.
func (c *Ctx) Text(v value.Value) string {
	if v.Kind() == value.Text || v.Kind() == value.Varchar || v.Kind() == value.Bpchar {
		return v.Str()
	}
	return value.TextOf(v, c.TextEnv())
}

// TextEnv returns the session's Env, with the current time, the types and the object name lookups
// filled in from the Ctx.
func (c *Ctx) TextEnv() *value.Env {
	if c.fullEnv != nil && c.envOf == c.Env && (c.Env != nil && !c.Env.Now.IsZero() || c.fullEnv.Now.Equal(c.TxnTime)) {
		return c.fullEnv
	}
	e := value.Env{ExtraFloatDigits: 1}
	if c.Env != nil {
		e = *c.Env
	}
	if e.Now.IsZero() {
		e.Now = c.TxnTime
	}
	if e.RegName == nil {
		e.RegName = c.regName
	}
	if e.RegOID == nil {
		e.RegOID = c.regOID
	}
	if e.Types == nil {
		e.Types = c.Types
	}
	c.fullEnv, c.envOf = &e, c.Env
	return c.fullEnv
}

// regName and regOID try the catalog, if there is one, before the built-in objects.
func (c *Ctx) regName(k value.Kind, oid uint32) string {
	if c.Catalog != nil {
		if s := c.Catalog.RegName(k, oid); s != "" {
			return s
		}
	}
	return Builtin.Name(k, oid)
}

func (c *Ctx) regOID(k value.Kind, name string) (uint32, error) {
	if c.Catalog != nil {
		oid, err := c.Catalog.RegOID(k, name)
		if err == nil || k != value.Regtype && k != value.Regproc {
			return oid, err
		}
		if oid, again := Builtin.OID(k, name); again == nil {
			return oid, nil
		}
		return 0, err
	}
	return Builtin.OID(k, name)
}
