package catalog

import "slices"

// TargetClass says how a Target is identified.
type TargetClass uint8

const (
	// RoleTarget is a role, identified by ID.
	RoleTarget TargetClass = iota + 1
	// EntityTarget is an entity, identified by ID. A table gets a new ID when it is rewritten.
	EntityTarget
	// ObjectTarget is an entity or a column as ACLs name it, which survives a rewrite.
	ObjectTarget
	// APIKeyTarget is an API key, identified by Name.
	APIKeyTarget
)

// Target is something that a record can refer to.
type Target struct {
	Class TargetClass
	// Object is complete for an ObjectTarget. Roles and entities use only its ID.
	Object
	Name string
}

// DependencyMode says what happens to a record when a target that it refers to is dropped.
type DependencyMode uint8

const (
	// WholeDependency means that the record cannot exist without the target, as a view cannot without
	// its tables. DROP fails, and DROP ... CASCADE drops the record.
	WholeDependency DependencyMode = iota + 1
	// AutoDependency means that the record is silently dropped with the target, as an API key is
	// with its role.
	AutoDependency
	// PartDependency means that a part of the record needs the target, such as a foreign key or a
	// grant. The code for that part refuses the DROP or removes the part.
	PartDependency
	// WeakDependency means that the record stays valid without the target. Only a restore, which
	// must translate the ID, cares about it.
	WeakDependency
)

// Dependency is one reference from a record to a target.
type Dependency struct {
	On   Target
	Mode DependencyMode
	// As says what a target other than a role is to the record, such as "parent table".
	As string
	// Part and PartName name the part of the record that holds the reference, such as "policy" and
	// its name. They are empty if the part has no name.
	Part, PartName string
}

// walker receives the references that a kind declares. It gets a pointer to each ID, so that one
// declaration serves both to list the references and to replace them in a copy.
type walker struct {
	visit func(d Dependency, id *ID) // id is nil for a target that has only a name
	// visitExpr gets the stored expressions, whose references only package expr can find. It may be nil.
	visitExpr func(*Expr)
	// visitCapture and visitStart get what reportCapture and reportStart report. They may be nil.
	visitCapture   func(table ID)
	visitStart     func(*uint64)
	part, partName string
}

// forPart returns a walker for the references of a named part of the record.
func (w walker) forPart(part, name string) walker {
	w.part, w.partName = part, name
	return w
}

// reportReference reports a reference, unless its ID is zero, which means no target or every role.
func (w walker) reportReference(on Target, id *ID, mode DependencyMode, as string) {
	if on.ID != 0 || on.Name != "" {
		w.visit(Dependency{On: on, Mode: mode, As: as, Part: w.part, PartName: w.partName}, id)
	}
}

func (w walker) reportRole(id *ID, mode DependencyMode) {
	w.reportReference(roleTarget(*id), id, mode, "")
}

func (w walker) reportEntity(id *ID, mode DependencyMode, as string) {
	w.reportReference(entityTarget(*id), id, mode, as)
}

func (w walker) reportExpr(e *Expr) {
	if e != nil && w.visitExpr != nil {
		w.visitExpr(e)
	}
}

func roleTarget(id ID) Target      { return Target{Class: RoleTarget, Object: Object{ID: id}} }
func entityTarget(id ID) Target    { return Target{Class: EntityTarget, Object: Object{ID: id}} }
func objectTarget(o Object) Target { return Target{Class: ObjectTarget, Object: o} }

// eachDependency calls visit for each reference of the record, in the order of their declaration.
func (r Record) eachDependency(visit func(Dependency)) {
	if k := kinds[r.Kind]; k != nil {
		k.walkReferences(r.Value, walker{visit: func(d Dependency, _ *ID) { visit(d) }})
	}
}

// Remap returns a copy of the record in which every reference has the ID that newID returns for it.
// The key of the copy follows its new IDs. Remap calls editExpr to change each stored expression of
// the copy in place. It stops at the first error.
func (r Record) Remap(newID func(Dependency) (ID, error), editExpr func(*Expr) error) (Record, error) {
	k := kinds[r.Kind]
	if k == nil || !k.hasReferences() || r.Value == nil {
		return r, nil
	}
	value, err := k.clone(r.Value)
	if err != nil {
		return Record{}, err
	}
	k.walkReferences(value, walker{
		visit: func(d Dependency, id *ID) {
			if err == nil && id != nil {
				*id, err = newID(d)
			}
		},
		visitExpr: func(e *Expr) {
			if err == nil {
				err = editExpr(e)
			}
		},
		visitStart: func(start *uint64) { *start = 0 },
	})
	if err != nil {
		return Record{}, err
	}
	return k.recordOf(value), nil
}

// eachTarget calls visit for each target by which other records can refer to this one as a whole.
func (r Record) eachTarget(visit func(Target)) {
	if h, ok := r.header(); ok {
		visit(entityTarget(h.id))
		if h.object != (Object{}) {
			visit(objectTarget(h.object))
		}
	} else if k := kinds[r.Kind]; k != nil {
		if t, ok := k.targetOf(r.Value); ok {
			visit(t)
		}
	}
}

// Targets is a set of targets.
type Targets map[Target]bool

// Targets returns everything that the records of the snapshot can refer to. It includes collections
// that are still being built or removed.
func (s *Snapshot) Targets() Targets {
	all := Targets{}
	for r := range s.records(func(kind) bool { return true }) {
		r.eachTarget(func(t Target) { all[t] = true })
	}
	for _, c := range Collections.unsortedValues(s) {
		column := c.Object()
		for i := range c.Columns {
			column.Column = c.Columns[i].ID
			all[objectTarget(column)] = true
		}
	}
	return all
}

// exists reports whether t is in the set or is built in. Built-in things have no record and an ID
// below FirstID, except for built-in functions, which are numbered separately.
func (all Targets) exists(t Target) bool {
	return all[t] || t.Class != APIKeyTarget && t.ID < FirstID || t.Kind == FunctionObject && !IsRoutineID(t.ID)
}

// Dangling returns the dependencies of the record whose targets do not exist, except for weak ones.
// A hidden record has none, because it may outlive its targets.
func (r Record) Dangling(existing Targets) (dangling []Dependency) {
	if h, _ := r.header(); h.hidden {
		return nil
	}
	r.eachDependency(func(d Dependency) {
		if d.Mode != WeakDependency && !existing.exists(d.On) {
			dangling = append(dangling, d)
		}
	})
	return dangling
}

// MayBeQuarantined reports whether the record may be repaired automatically if it dangles. That is
// true if it only allows access, or is useless without its target. Removing any other record could
// lose data or lift a restriction.
func (r Record) MayBeQuarantined() bool {
	k := kinds[r.Kind]
	return k != nil && k.mayBeQuarantined()
}

// WithoutDangling returns what may replace a record that MayBeQuarantined and has dangling dependencies.
// The result has no value, unless only some grants of the record dangle. It then keeps the record
// even without any grant, because an object without an ACL would get its default privileges back.
func (r Record) WithoutDangling(existing Targets) Record {
	if slices.ContainsFunc(r.Dangling(existing), func(d Dependency) bool { return d.Mode != PartDependency }) {
		return Record{Kind: r.Kind, Key: r.Key}
	}
	r.Value = kinds[r.Kind].withGrants(r.Value, func(g Grant) bool {
		return existing.exists(roleTarget(g.Grantee)) && existing.exists(roleTarget(g.Grantor))
	})
	return r
}

// Dependent is an entity that cannot exist without another one.
type Dependent struct {
	Entity
	On Entity
}

// Dependents returns the entities that DROP ... CASCADE drops together with those that ids name, which
// are not repeated. Each one comes before the entities that depend on it.
func (s *Snapshot) Dependents(ids ...ID) (all []Dependent) {
	if len(ids) == 0 {
		return nil
	}
	entities := s.Entities()
	byID, users := make(map[ID]*Entity, len(entities)), map[ID][]*Entity{}
	for i := range entities {
		e := &entities[i]
		if byID[e.ID] = e; e.Collection != nil && e.Collection.Life != InUse {
			continue
		}
		e.Record.eachDependency(func(d Dependency) {
			if d.Mode == WholeDependency && d.On.Class == EntityTarget {
				users[d.On.ID] = append(users[d.On.ID], e)
			}
		})
	}
	seen := map[ID]bool{}
	for _, id := range ids {
		seen[id] = true
	}
	var visit func(on *Entity)
	visit = func(on *Entity) {
		for _, e := range users[on.ID] {
			if !seen[e.ID] {
				seen[e.ID], all = true, append(all, Dependent{Entity: *e, On: *on})
				visit(e)
			}
		}
	}
	for _, id := range ids {
		if e := byID[id]; e != nil {
			visit(e)
		}
	}
	return all
}

// AutoDrops returns the records that drop everything with an AutoDependency, direct or indirect, on a
// target that changes remove from the snapshot. It leaves out the records that changes set themselves.
func (s *Snapshot) AutoDrops(changes []Record) (drops []Record) {
	last := map[[2]string]Record{}
	for _, r := range changes {
		last[[2]string{r.Kind, r.Key}] = r
	}
	// A rename removes a target under one key and provides it again under another one.
	gone := Targets{}
	for _, r := range last {
		s.recordAt(r).eachVisibleTarget(func(t Target) { gone[t] = true })
	}
	for _, r := range last {
		r.eachVisibleTarget(func(t Target) { delete(gone, t) })
	}
	for len(gone) > 0 {
		next := Targets{}
		for r := range s.records(kind.hasReferences) {
			place, orphaned := [2]string{r.Kind, r.Key}, false
			r.eachDependency(func(d Dependency) { orphaned = orphaned || d.Mode == AutoDependency && gone[d.On] })
			if _, changed := last[place]; orphaned && !changed {
				last[place] = Record{Kind: r.Kind, Key: r.Key}
				drops = append(drops, last[place])
				r.eachTarget(func(t Target) { next[t] = true })
			}
		}
		gone = next
	}
	slices.SortFunc(drops, compareRecords)
	return drops
}

// eachVisibleTarget is eachTarget, except that a hidden record provides no target.
func (r Record) eachVisibleTarget(visit func(Target)) {
	if h, _ := r.header(); !h.hidden {
		r.eachTarget(visit)
	}
}
