package fn

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"nodedb.internal/services/sql/value"
)

// Ctx is what an evaluation may look at beside its row. Storage fills Context,
// Env, Params and Types only. A Ctx belongs to one goroutine.
type Ctx struct {
	Context context.Context // long loops look at it now and then
	Env     *value.Env
	Params  []value.Value
	Types   value.Types

	// Gateways only.
	TxnTime  time.Time // now(), current_timestamp
	StmtTime time.Time // statement_timestamp()
	Session  Session
	Catalog  Catalog
	// Sequences is nil where none can be used.
	Sequences Sequences
	// Memory is what the execution may keep; nil is unlimited.
	Memory Memory
	// Outer holds the rows of the enclosing queries, nearest last.
	Outer [][]value.Value
	// Subquery runs subplan id with the rows of Outer; the batches' rows are
	// handed to row until it returns false.
	Subquery func(c *Ctx, id int, row func(vals []value.Value) (bool, error)) error

	// Stack holds the arguments of the calls under way: package expr's.
	Stack []value.Value
	// Guarded is where in Stack the value is that a domain's constraints look at.
	Guarded int
	// Operand is the value of the volatile operand of the CASE or NULLIF that is being evaluated.
	Operand value.Value
	// Random is what random() draws from after setseed(), before that nil.
	Random *rand.Rand
	// fullEnv is what env made of envOf.
	fullEnv, envOf *value.Env
}

// Session answers the functions that ask about the session.
type Session interface {
	User() string
	SessionUser() string
	Database() string
	SearchPath() []string // without the implicit pg_catalog
	Setting(name string) (string, bool)
	SetSetting(name, val string, local bool) error
	BackendPID() int32
	TransactionID() int64
}

// Catalog answers the functions that ask about schema objects, by OID.
type Catalog interface {
	// RegName returns the name of an object for display (regclass and others);
	// empty if there is none.
	RegName(k value.Kind, oid uint32) string
	RegOID(k value.Kind, name string) (uint32, error)
	// Visible serves pg_table_is_visible and its kin.
	Visible(k value.Kind, oid uint32) (visible, exists bool)
	// Definition serves pg_get_indexdef, pg_get_constraintdef, pg_get_viewdef,
	// pg_get_expr and their kin: fn is the function's name.
	Definition(fn string, oid uint32, column int, pretty bool) (string, bool)
}

// Builtin finds the types, functions and operators that need no catalog: package
// expr, which has their tables, sets it before use.
var Builtin struct {
	Name func(k value.Kind, oid uint32) string
	OID  func(k value.Kind, name string) (uint32, error)
}

// Plain is text as a cast to text gives it: char(n) without its blanks, true
// and false in full.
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

// TextEnv returns the session's Env with a clock and with names of objects, as far
// as the Ctx has them.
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

// regName and regOID ask the catalog, if there is one, before what is built in.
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
