package interp

import (
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"unsafe"

	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// Program is a parsed body that sessions share.
type Program struct {
	*syntax.Function
	Signature syntax.Signature
	// IsSQL is set for the body of a SQL routine.
	IsSQL bool
	// ID is unique within the process. It identifies the program in the keys of cached plans.
	ID uint64
	// builtin holds, by slot, the resolved types that do not depend on the catalog.
	builtin []atomic.Pointer[Type]
}

var programs atomic.Uint64

// Compile parses a body in PL/pgSQL or in SQL.
func Compile(body string, sig syntax.Signature, isSQL bool) (*Program, error) {
	parse := syntax.Parse
	if isSQL {
		parse = syntax.ParseSQL
	}
	f, err := parse(body, sig)
	if err != nil {
		return nil, err
	}
	return &Program{Function: f, Signature: sig, IsSQL: isSQL, ID: programs.Add(1), builtin: make([]atomic.Pointer[Type], len(f.Vars))}, nil
}

// Instance is a Program with the actual types of one call site. It remembers the statements that
// its calls have prepared.
type Instance struct {
	*Program
	// Params has the type of each parameter.
	Params []*Type
	// Result is the type of the result, or of an element of the set. For a trigger function it is
	// the row type of the table.
	Result *Type
	// Label returns the name of the routine with its argument types, for context lines.
	Label func() string

	sites    []site
	declared []declaredType
	spare    *frame // kept from the last call
}

// Machine runs the routines of one client statement.
type Machine struct {
	// C evaluates the expressions that need no query. Its Memory is the budget of variables and rows.
	C    *expr.Ctx
	host Host
	top  *frame
	// depth is the number of calls in progress.
	depth int
	// countedAt is the end of the Go stack when its frames were last counted.
	countedAt uintptr
	types     map[typeKey]*Type
	casts     map[castKey]expr.Func
}

// NewMachine returns a Machine that evaluates expressions with c.
func NewMachine(host Host, c *expr.Ctx) *Machine { return &Machine{C: c, host: host} }

// Variables returns the variables of the innermost call, or nil.
func (m *Machine) Variables() *Variables {
	if m.top == nil {
		return nil
	}
	return &m.top.Variables
}

// frame is the state of one call.
type frame struct {
	Variables
	m      *Machine
	in     *Instance
	caller *frame
	// declared holds the declared types by slot. Types differs from it for record variables.
	declared []*Type
	// held is the size of the strings in Values, and charged is the part of it that the budget knows.
	held, charged int
	operand       [1]value.Value // the parameter of a cast

	// The variables are up to date with these results of Host.Environment and Host.CatalogChanges.
	environment, catalogChanges int
	catalogChanged              bool // since the call began

	// These fields make up the context line. at is nil between statements, and during replaces the
	// kind of statement. query is the SQL that is running, if it is not a plain expression.
	at        *syntax.At
	during    string
	declaring syntax.At // the place of the variable that is being initialized
	query     *Query

	label    *syntax.Label // the target of the EXIT or CONTINUE in progress
	result   value.Value
	set      *Rows
	rowCount int64
	handling *dberr.Error // the error of the innermost running handler
	// protected is the number of enclosing blocks with handlers.
	protected int
}

const (
	// MaxDepth limits the nesting of calls.
	MaxDepth = 1000
	// maxGoFrames limits the Go stack, because each call can also be inside a deeply nested query.
	// Counting is slow, so it happens only when the end of the stack has moved by stackCheckBytes.
	maxGoFrames     = 150_000
	stackCheckBytes = 1 << 20
	// slotBytes is the memory of a variable, apart from its string.
	slotBytes = 48
)

func (m *Machine) checkDepth() error {
	if m.depth >= MaxDepth || m.stackIsFull() {
		return dberr.New(dberr.StatementTooComplex, "stack depth limit exceeded").WithHint("Calls of routines can nest up to %d levels deep.", MaxDepth)
	}
	return m.checkCanceled()
}

// stackIsFull reports whether the Go stack has more than maxGoFrames. The address of a local variable
// shows how far the stack has grown since the last count. Go also changes that address when it moves
// the stack, which only causes an early count.
func (m *Machine) stackIsFull() bool {
	var local byte
	end := uintptr(unsafe.Pointer(&local))
	if m.depth == 0 {
		m.countedAt = end
	}
	if max(end, m.countedAt)-min(end, m.countedAt) < stackCheckBytes {
		return false
	}
	var pc [1]uintptr
	if runtime.Callers(maxGoFrames, pc[:]) > 0 {
		return true // countedAt stays, so that a handler that calls again fails too.
	}
	m.countedAt = end
	return false
}

func (m *Machine) checkCanceled() error { return m.C.Context.Err() }

// push begins a call. The caller must call pop.
func (m *Machine) push(in *Instance) *frame {
	f := in.spare
	if in.spare = nil; f == nil {
		n := len(in.Vars)
		types := make([]*Type, 2*n)
		f = &frame{Variables: Variables{Values: make([]value.Value, n), Types: types[:n:n]}, declared: types[n:]}
	}
	if in.sites == nil {
		in.sites, in.declared = make([]site, in.Fragments), make([]declaredType, len(in.Vars))
	}
	*f = frame{Variables: Variables{Values: f.Values, Types: f.Types}, declared: f.declared, m: m, in: in, caller: m.top, held: slotBytes * len(f.Values)}
	f.environment, f.catalogChanges = m.host.Environment(), m.host.CatalogChanges()
	m.top, m.C.Params = f, f.Values
	m.depth++
	return f
}

// pop ends a call. params are the parameters that m.C had before it.
func (m *Machine) pop(f *frame, params []value.Value) {
	_ = m.C.Memory.Use(-f.charged, "")
	clear(f.Values)
	f.in.spare, m.top, m.C.Params = f, f.caller, params
	m.depth--
}

// MaxContext limits the length of the context of an error or a notice, in bytes.
const MaxContext = 32 << 10

// Context returns PostgreSQL's context lines for the calls in progress, innermost first.
func (m *Machine) Context() string {
	var lines []string
	for f, size := m.top, 0; f != nil && size < MaxContext; f = f.caller {
		if q := f.query; q != nil && !f.in.IsSQL {
			lines = append(lines, q.contextLine())
			size += len(q.Text)
		}
		lines = append(lines, f.contextLine())
		size += len(lines[len(lines)-1])
	}
	return strings.Join(lines, "\n")
}

func (q *Query) contextLine() string {
	what := "SQL statement"
	if q.SQL != nil {
		what = [...]string{syntax.Statement: what, syntax.Expression: "SQL expression", syntax.Assignment: "PL/pgSQL assignment"}[q.SQL.Form]
	}
	return what + ` "` + shorten(q.Text) + `"`
}

func shorten(text string) string {
	if len(text) <= MaxContext {
		return text
	}
	return strings.ToValidUTF8(text[:MaxContext], "") + "..."
}

func (f *frame) contextLine() string {
	switch {
	case f.in.IsSQL && f.at != nil:
		return `SQL function "` + f.in.Signature.Name + `" statement ` + strconv.Itoa(f.at.Line)
	case f.in.IsSQL:
		return `SQL function "` + f.in.Signature.Name + `"`
	}
	line := "PL/pgSQL function " + f.in.Label()
	if f.at != nil {
		line += " line " + strconv.Itoa(f.at.Line)
	}
	switch {
	case f.during != "":
		return line + " " + f.during
	case f.at != nil:
		return line + " at " + f.at.What
	}
	return line
}

// trace adds the context to an error that does not have it yet. A position in the running query
// becomes an internal position, because the client has not sent that text.
func (f *frame) trace(err error) error {
	e, ok := dberr.As(err)
	if !ok || e.Traced || e.Code == dberr.Internal {
		return err
	}
	traced := *f.m.host.Reveal(e)
	if traced.Position > 0 && f.query != nil && len(f.query.Text) <= MaxContext {
		traced.Query, traced.QueryPosition, f.query = f.query.Text, traced.Position, nil
	}
	traced.Context = strings.TrimPrefix(traced.Context+"\n"+f.m.Context(), "\n")
	traced.Position, traced.Traced = 0, true
	return &traced
}
