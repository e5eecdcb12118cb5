package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"nodedb.internal/services/sql/value"
)

// RoutineKind is the kind of a routine. Its value is the word that messages use.
type RoutineKind string

const (
	Function  RoutineKind = "function"
	Procedure RoutineKind = "procedure"
	Aggregate RoutineKind = "aggregate"
)

// Language is the language of a routine's body.
type Language string

const (
	SQL     Language = "sql"
	PLpgSQL Language = "plpgsql"
)

// Volatility says what a function's result depends on. The values are those of pg_proc.provolatile.
type Volatility string

const (
	Immutable Volatility = "i"
	Stable    Volatility = "s"
	Volatile  Volatility = "v"
)

// ParamMode says in which direction a parameter passes its value. The values are those of
// pg_proc.proargmodes.
type ParamMode string

const (
	In       ParamMode = "i"
	Out      ParamMode = "o"
	InOut    ParamMode = "b"
	Variadic ParamMode = "v"
	// TableColumn is a column of RETURNS TABLE.
	TableColumn ParamMode = "t"
)

// IsInput reports whether the caller passes a value for a parameter of this mode.
func (m ParamMode) IsInput() bool { return m == In || m == InOut || m == Variadic }

// IsOutput reports whether a parameter of this mode is part of the result.
func (m ParamMode) IsOutput() bool { return m == Out || m == InOut || m == TableColumn }

// DeclaredType is a type in the signature of a routine. It has no typmod, unless it is a domain
// whose base type has one.
type DeclaredType struct {
	Type value.Type `json:"type"`
	// Domain is the OID of the declared domain or array of a domain. Type is then the base type.
	Domain ID `json:"domain,omitempty"`
}

// OID returns the OID of the type as it was declared.
func (t DeclaredType) OID() ID { return cmp.Or(t.Domain, ID(t.Type.OID())) }

// String returns the type's name for a message. See value.Reveal for the names of user-defined types.
func (t DeclaredType) String() string {
	domain, array := ElemOID(t.Domain)
	if domain == 0 {
		return value.FormatType(t.Type)
	}
	named := value.Type{Kind: value.Enum, Ref: uint32(domain)}
	if array {
		named = named.ArrayType()
	}
	return value.FormatType(named)
}

// These constants limit the definition of a routine.
const (
	MaxInputs    = 100
	MaxOutputs   = 1600
	MaxBody      = 1 << 20 // bytes
	MaxOverloads = 1000    // routines with the same schema and name
)

// Param is a parameter of a routine.
type Param struct {
	Name string    `json:"name,omitempty"`
	Mode ParamMode `json:"mode"`
	DeclaredType
	Default *Expr `json:"default,omitempty"`
}

// Routine describes a user-defined function, procedure or aggregate.
type Routine struct {
	ID      ID          `json:"id"`      // the OID in pg_proc
	Version uint32      `json:"version"` // incremented by every change
	Schema  string      `json:"schema"`
	Name    string      `json:"name"`
	Owner   string      `json:"owner"`
	Comment string      `json:"comment,omitempty"`
	Kind    RoutineKind `json:"kind"`

	// Params lists all parameters in the order of their declaration, followed by the columns of
	// RETURNS TABLE.
	Params []Param `json:"params,omitempty"`
	// DefaultsUse lists the routines, types and sequences that the defaults of the parameters refer to.
	DefaultsUse []ID `json:"defaults_use,omitempty"`
	// Result is the type of the result, or of each element of a set. It is the type of the only output
	// parameter of a function, and record if a function has several or a procedure has any.
	Result     DeclaredType `json:"result"`
	ReturnsSet bool         `json:"returns_set,omitempty"`

	// Language is empty for an aggregate.
	Language Language `json:"language,omitempty"`
	// Source is the body if it was given as a string. Body is set instead if it was given with RETURN
	// or BEGIN ATOMIC. Like the query of a view, it refers to objects by ID.
	Source string `json:"source,omitempty"`
	Body   *View  `json:"body,omitempty"`
	// Returns is true if Body was written as RETURN expression. It is stored as SELECT expression.
	Returns bool `json:"returns,omitempty"`

	Volatility      Volatility `json:"volatility"`
	Strict          bool       `json:"strict,omitempty"`
	SecurityDefiner bool       `json:"security_definer,omitempty"`
	// Settings holds the SET clauses, in order.
	Settings []Setting `json:"settings,omitempty"`

	// The following attributes are only displayed. Parallel is as in pg_proc.proparallel.
	Leakproof bool    `json:"leakproof,omitempty"`
	Parallel  string  `json:"parallel,omitempty"`
	Cost      float32 `json:"cost,omitempty"`
	Rows      float32 `json:"rows,omitempty"`

	Aggregate *AggregateSteps `json:"aggregate,omitempty"`
}

// AggregateSteps defines how a user-defined aggregate computes its result. The functions are built
// in or user-defined.
type AggregateSteps struct {
	Transition ID           `json:"transition"`
	State      DeclaredType `json:"state"`
	// Initial is the text form of the initial state. Nil means NULL.
	Initial *string `json:"initial,omitempty"`
	// Final is 0 if the state is the result. With FinalExtra it also receives a NULL for each
	// argument of the aggregate.
	Final      ID   `json:"final,omitempty"`
	FinalExtra bool `json:"final_extra,omitempty"`
	// Combine is only displayed, because the gateway aggregates all rows itself.
	Combine ID `json:"combine,omitempty"`
}

// Routines is the record kind of Routine.
var Routines = defineKind(Kind[Routine]{
	name: "routine", key: func(r *Routine) string { return r.ID.Key() }, enter: enterRoutine,
	header: (*Routine).header, references: (*Routine).walkReferences,
})

// firstRoutine is the start of the range of routine OIDs, which lies between the IDs below MaxTyped
// and the OIDs of row types. The range keeps them apart from the OIDs of built-in functions.
const firstRoutine = MaxTyped

// RoutineID derives a routine's OID from a newly allocated ID.
func RoutineID(id ID) ID { return firstRoutine + id }

// Origin returns the ID from which RoutineID derived the routine's OID.
func (r *Routine) Origin() ID { return r.ID - firstRoutine }

// IsRoutineID reports whether the OID of a function is that of a user-defined one.
func IsRoutineID(oid ID) bool { return firstRoutine <= oid && oid < firstRowType }

// Object returns the object that identifies the routine in ACLs.
func (r *Routine) Object() Object { return Object{Kind: FunctionObject, ID: r.ID} }

func (r *Routine) header() header {
	typ := "function" // PostgreSQL's messages about dependencies call every routine a function.
	return header{id: r.ID, typ: typ, name: r.Name, object: r.Object(), owner: &r.Owner, schema: &r.Schema, version: &r.Version}
}

func (r *Routine) walkReferences(w walker) {
	w.reportDeclared(&r.Result)
	for i := range r.Params {
		w.reportDeclared(&r.Params[i].DeclaredType)
		w.reportExpr(r.Params[i].Default)
	}
	for i := range r.DefaultsUse {
		w.reportEntity(&r.DefaultsUse[i], WholeDependency, "object of a default")
	}
	if w.reportQuery(r.Body, WholeDependency); r.Body != nil {
		for _, name := range slices.Sorted(maps.Keys(r.Body.Types)) {
			if now := w.reportType(r.Body.Types[name]); now != r.Body.Types[name] {
				r.Body.Types[name] = now
			}
		}
	}
	if a := r.Aggregate; a != nil {
		w.reportDeclared(&a.State)
		for _, step := range []*ID{&a.Transition, &a.Final, &a.Combine} {
			if IsRoutineID(*step) {
				w.reportEntity(step, WholeDependency, "function")
			}
		}
	}
}

func (w walker) reportDeclared(t *DeclaredType) {
	if t.Domain != 0 {
		domain, _ := ElemOID(t.Domain)
		w.reportType(domain)
	} else if now := w.reportType(ID(t.Type.Ref)); now != ID(t.Type.Ref) {
		t.Type.Ref = uint32(now)
	}
}

// reportType reports a dependency on a type, or on the table whose row type it is. It returns the OID that
// the type has afterwards, which differs if the walker has replaced the ID of that table.
func (w walker) reportType(oid ID) ID {
	if !IsRowType(oid) {
		w.reportEntity(&oid, WholeDependency, "type")
		return oid
	}
	table := (oid - firstRowType) / 2
	w.reportEntity(&table, WholeDependency, "table of a row type")
	return firstRowType + 2*table
}

// Dependencies returns the IDs of the types, relations and routines without which r cannot exist.
func (r *Routine) Dependencies() (ids []ID) {
	Routines.Put(r).eachDependency(func(d Dependency) { ids = append(ids, d.On.ID) })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// RoutinesFollowing returns the records that make all routines refer to collection to instead of the
// collection from, which it replaces.
func (s *Snapshot) RoutinesFollowing(from, to ID) (records []Record) {
	follow := func(d Dependency) (ID, error) {
		if d.On.ID == from {
			return to, nil
		}
		return d.On.ID, nil
	}
	for _, r := range Routines.All(s) {
		if !slices.Contains(r.Dependencies(), from) {
			continue
		}
		// Remap fails only if the record cannot be encoded, and this one is already stored.
		if next, err := Routines.Put(r).Remap(follow, func(*Expr) error { return nil }); err == nil {
			next.Value.(*Routine).Version++
			records = append(records, next)
		}
	}
	return records
}

// RoutinesUsing returns the routines whose RETURN or BEGIN ATOMIC body uses a column.
func (s *Snapshot) RoutinesUsing(table ID, column uint32) []*Routine {
	return slices.DeleteFunc(Routines.All(s), func(r *Routine) bool { return !r.Body.Uses(table, column) })
}

// InputTypes returns the types of the inputs as messages show them after the name, with parentheses.
func (r *Routine) InputTypes() string {
	var types []string
	for _, p := range r.Inputs() {
		types = append(types, p.DeclaredType.String())
	}
	return "(" + strings.Join(types, ",") + ")"
}

// Signature returns the name and the input types of the routine for a message.
func (r *Routine) Signature() string { return r.Name + r.InputTypes() }

// Inputs returns the parameters that callers pass, which together with the name identify the
// routine.
func (r *Routine) Inputs() []Param {
	return slices.DeleteFunc(slices.Clone(r.Params), func(p Param) bool { return !p.Mode.IsInput() })
}

// Outputs returns the parameters that form the result.
func (r *Routine) Outputs() []Param {
	return slices.DeleteFunc(slices.Clone(r.Params), func(p Param) bool { return !p.Mode.IsOutput() })
}

// SameInputs reports whether two routines have the same input types.
func (r *Routine) SameInputs(other *Routine) bool {
	return slices.EqualFunc(r.Inputs(), other.Inputs(), func(a, b Param) bool { return a.OID() == b.OID() })
}

// Clone returns a copy whose slices may be changed.
func (r *Routine) Clone() *Routine {
	n := *r
	n.Params, n.Settings = slices.Clone(r.Params), slices.Clone(r.Settings)
	return &n
}

// Routine returns the routine with the given OID, or nil if there is none.
func (s *Snapshot) Routine(oid ID) *Routine { return Routines.Get(s, oid.Key()) }

// RoutinesNamed returns the routines of all schemas that have the given name, sorted by ID. The
// caller must not modify the slice.
func (s *Snapshot) RoutinesNamed(name string) []*Routine { return s.routines.get(name) }

// RoutinesStamp is equal for two snapshots if no routine has changed between them.
type RoutinesStamp struct{ records *table[string, any] }

// RoutinesStamp returns the stamp of the snapshot's routines.
func (s *Snapshot) RoutinesStamp() RoutinesStamp { return RoutinesStamp{s.tables[Routines.name]} }

// enterRoutine maintains the index of routines by name.
func enterRoutine(b *Builder, old, new *Routine) {
	if b.routines == nil {
		b.routines = editTable(b.s.routines)
	}
	if old != nil {
		rest := slices.DeleteFunc(slices.Clone(b.routines.get(old.Name)), func(r *Routine) bool { return r.ID == old.ID })
		if b.routines.set(old.Name, rest); len(rest) == 0 {
			b.routines.remove(old.Name)
		}
	}
	if new != nil {
		named := append(slices.Clone(b.routines.get(new.Name)), new)
		slices.SortFunc(named, func(x, y *Routine) int { return cmp.Compare(x.ID, y.ID) })
		b.routines.set(new.Name, named)
	}
}
