package executor

import (
	"context"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/plpgsql/interp"
	"nodedb.internal/gateway-svc/internal/plpgsql/syntax"
	"nodedb.internal/gateway-svc/internal/viewdef"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// programCache holds the parsed bodies of routines and DO blocks. It is safe for concurrent use. When
// it is full it starts over, because parsing a body again is cheap.
type programCache struct {
	mu       sync.RWMutex
	programs map[programKey]*interp.Program
	bytes    int
}

// programKey identifies a body. Descriptors are immutable, so their address stands for the signature
// and the source. text is set for a DO block, which has no descriptor, and for a body whose text
// depends on the names of other objects.
type programKey struct {
	routine *catalog.Routine
	text    string
}

const (
	// maxProgramBytes limits the total text of the cached bodies. Each counts at least minProgramBytes.
	maxProgramBytes = 16 << 20
	minProgramBytes = 2 << 10
	// parseBytes is the estimated memory for parsing one byte of a body.
	parseBytes = 32
)

func (c *programCache) get(k programKey) *interp.Program {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.programs[k]
}

func (c *programCache) put(k programKey, p *interp.Program, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if size = max(size, minProgramBytes); c.programs == nil || c.bytes+size > maxProgramBytes {
		c.programs, c.bytes = map[programKey]*interp.Program{}, 0
	}
	c.programs[k], c.bytes = p, c.bytes+size
}

// programOf returns the parsed body of a routine in the catalog.
func (x *execution) programOf(routine *catalog.Routine) (*interp.Program, error) {
	text, err := viewdef.RoutineText(x.view.snap, routine)
	if err != nil {
		return nil, err
	}
	k := programKey{routine: routine}
	if routine.Body != nil {
		k.text = text
	}
	p := x.g.programs.get(k)
	if p == nil {
		if p, err = x.compileBody(routine, text, false); err != nil {
			return nil, locateInBody(err, routine, "", text)
		}
		x.g.programs.put(k, p, len(text))
	}
	return p, nil
}

func (x *execution) compileBody(routine *catalog.Routine, text string, check bool) (*interp.Program, error) {
	if err := x.meter.Reach(parseBytes * min(len(text), syntax.MaxLength)); err != nil {
		return nil, err
	}
	kind := routine.Result.Type.Kind
	sig := syntax.Signature{
		Name: routine.Name, Trigger: kind == value.Trigger, Procedure: routine.Kind == catalog.Procedure, ReturnsSet: routine.ReturnsSet,
		Void: kind == value.Void && routine.Kind != catalog.Procedure, Polymorphic: isPolymorphic(routine.Result.Type), Check: check,
	}
	for _, p := range routine.Params {
		sig.Params = append(sig.Params, syntax.Param{Name: p.Name, In: p.Mode.IsInput(), Out: p.Mode.IsOutput()})
	}
	return interp.Compile(text, sig, routine.Language == catalog.SQL)
}

// locateInBody converts the position of an error from the body of a routine to the statement that
// contains the body. If the statement does not have the body verbatim, the position becomes an
// internal one.
func locateInBody(err error, routine *catalog.Routine, statement, body string) error {
	e, ok := dberr.As(err)
	if !ok || e.Traced || e.Code == dberr.SchemaChanged {
		return err
	}
	located := *e
	if at := strings.Index(statement, body); at >= 0 && e.Position > 0 {
		located.Position += utf8.RuneCountInString(statement[:at])
		return &located
	}
	if routine.Language == catalog.SQL {
		located.Context = `SQL function "` + routine.Name + `"`
	} else if e.Position > 0 {
		before := string([]rune(body)[:min(e.Position-1, utf8.RuneCountInString(body))])
		located.Context = syntax.CompilationContext(routine.Name, strings.Count(before, "\n")+1)
	}
	if located.Position = 0; e.Position > 0 && len(body) <= interp.MaxContext {
		located.Query, located.QueryPosition = body, e.Position
	}
	return &located
}

// checkRoutineBodies reports the errors in the body that CREATE FUNCTION or CREATE PROCEDURE is about
// to store.
func (x *execution) checkRoutineBodies(ctx context.Context, p *physical.Prepared) error {
	if p.Command != "CREATE FUNCTION" && p.Command != "CREATE PROCEDURE" {
		return nil
	}
	for _, c := range p.Changes {
		if c.Record == nil {
			continue
		}
		if routine, ok := c.Record.Value.(*catalog.Routine); ok {
			return x.checkRoutineBody(ctx, routine)
		}
	}
	return nil
}

func (x *execution) checkRoutineBody(ctx context.Context, routine *catalog.Routine) error {
	for _, s := range routine.Settings {
		if err := x.maySet(s.Name); err != nil {
			return err
		}
	}
	if x.view.getSetting("check_function_bodies") == "off" {
		return nil
	}
	text, err := viewdef.RoutineText(x.view.snap, routine)
	if err != nil {
		return err
	}
	program, err := x.compileBody(routine, text, true)
	if err == nil {
		err = x.reportShadowing(routine, program, text)
	}
	polymorphic := slices.ContainsFunc(routine.Params, func(p catalog.Param) bool { return isPolymorphic(p.Type) })
	if err == nil && !(polymorphic && program.IsSQL) { // The statements depend on the types of a call.
		r, ran := x.routines(), x.ranRoutine
		checked := &catalog.Routine{Volatility: catalog.Volatile, Settings: routine.Settings}
		err = r.runAs(x.evalContext(ctx, nil), checked, false, func() error { return r.machine.Check(&x.newInstance(routine, program).Instance) })
		x.ranRoutine = ran
	}
	if e, ok := dberr.As(err); ok && e.Code == dberr.UndefinedFunction && strings.Contains(e.Message, routine.Name+"(") {
		return nil // The body calls the routine itself, which is not in the catalog yet.
	}
	return locateInBody(err, routine, x.text, text)
}

// reportShadowing applies the check shadowed_variables to a body.
func (x *execution) reportShadowing(routine *catalog.Routine, program *interp.Program, body string) error {
	const maxWarnings = 100
	severity := interp.ExtraCheck(x.view.getSetting, "shadowed_variables")
	for i := 0; severity != "" && i < min(len(program.Shadowing), maxWarnings); i++ {
		if severity == "ERROR" {
			return program.Shadowing[i]
		}
		e := dberr.From(locateInBody(program.Shadowing[i], routine, x.text, body))
		x.res.Notices = append(x.res.Notices, rpcclient.Notice{Severity: severity, SQLState: e.ReportedState(), Message: e.Message, Position: e.Position})
	}
	return nil
}
