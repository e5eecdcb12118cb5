package schema

import (
	"reflect"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
)

// maxNesting limits how deeply types can be nested. With arrays, their values can nest twice as
// deep.
const maxNesting = 24

// putType creates a type that has no ID, restores one that has no Version, and otherwise replaces
// the given version. It assigns IDs to new labels and checks.
func (b *changeBuilder) putType(t *catalog.Type) error {
	*t = *t.Clone()
	old, restored := catalog.Types.Get(b.s.Catalog, t.ID.Key()), t.ID != 0 && t.Version == 0
	switch {
	case t.ID == 0:
		t.ID = catalog.TypeID(b.allocateID())
	case restored && old == nil:
	case restored:
		if t.Version = old.Version; !reflect.DeepEqual(t, old) {
			return errTypeExists(old.Name).WithHint("A backup is restored into an empty cluster.")
		}
		return nil
	case old == nil || old.Version != t.Version || old.Form != t.Form:
		return errSchemaChanged("type %q was changed concurrently", t.Name)
	}
	if t.Validating != nil {
		for _, c := range usertype.Columns(b.s.Catalog, t.ID) {
			if !slices.Contains(*t.Validating, c.Ref()) {
				return errSchemaChanged("%s has concurrently started to use type %q", &c.Use, t.Name)
			}
		}
	}
	t.Version, t.Validating = t.Version+1, nil
	if err := checkDefinition(t); err != nil {
		return err
	}
	if err := b.typeName(t); err != nil {
		return err
	}
	if err := b.assignTypeIDs(t); err != nil || restored { // A restore may send the type's dependencies later.
		return err
	}
	if old != nil && !sameFields(old, t) {
		if uses := usertype.Of(b.s.Catalog, t.ID); len(uses) > 0 {
			return dberr.New(dberr.FeatureNotSupported, "cannot alter type \"%s\" because %s uses it", t.Name, &uses[0])
		}
	}
	for _, u := range usertype.ByType(t) {
		if u.Of == t.ID && u.Column != nil && !u.Default {
			return dberr.New(dberr.InvalidTableDefinition, "composite type %s cannot be made a member of itself", t.Name)
		}
		if err := b.checkTypeUsable(u); err != nil {
			return err
		}
	}
	if b.nestingDepth(t, map[catalog.ID]int{}) > maxNesting {
		return dberr.New(dberr.ProgramLimitExceeded, "types can be nested at most %d deep", maxNesting)
	}
	return nil
}

func sameFields(a, b *catalog.Type) bool {
	return slices.EqualFunc(a.Columns, b.Columns, func(a, b catalog.Column) bool {
		return a.Name == b.Name && a.Type == b.Type && a.Domain == b.Domain
	})
}

func checkDefinition(t *catalog.Type) error {
	sound := t.Form == catalog.Enum || t.Form == catalog.Composite || t.Form == catalog.Domain && len(t.Columns) == 1
	for i := 1; i < len(t.Labels); i++ {
		sound = sound && t.Labels[i-1].Place < t.Labels[i].Place
	}
	switch {
	case !sound || catalog.TypeID(t.Origin()) != t.ID:
		return dberr.New(dberr.InvalidParameterValue, "the definition of type %q contradicts itself", t.Name)
	case catalog.IsTemp(t.Schema):
		return dberr.New(dberr.FeatureNotSupported, "temporary types are not supported")
	case len(t.Labels) > catalog.MaxLabels:
		return dberr.New(dberr.ProgramLimitExceeded, "enums can have at most %d labels", catalog.MaxLabels)
	}
	for i := range t.Columns {
		if err := checkType(t.Columns[i].Name, t.Columns[i].Type); err != nil {
			return err
		}
	}
	return checkName("type", t.Name)
}

// typeName checks that a type's name is available and that its schema exists.
func (b *changeBuilder) typeName(t *catalog.Type) error {
	if other := b.s.Catalog.TypeNamed(t.Schema, t.Name); other != nil && other.ID != t.ID {
		return errTypeExists(t.Name)
	}
	if err := b.s.Catalog.Rewriting(t.Schema, t.Name); err != nil {
		return err
	}
	if t.Form == catalog.Composite {
		if err := relationName(b.s, t.Schema, t.Name); err != nil {
			return err
		}
	}
	return b.inSchema(t.Schema)
}

func errTypeExists(name string) *dberr.Error {
	return dberr.New(dberr.DuplicateObject, "type \"%s\" already exists", name)
}

// assignTypeIDs assigns the IDs that a type lacks, and advances the counter past the IDs that it already
// has.
func (b *changeBuilder) assignTypeIDs(t *catalog.Type) error {
	ids := []*catalog.ID{new(t.Origin())}
	for i := range t.Labels {
		ids = append(ids, &t.Labels[i].ID)
	}
	for i := range t.Checks {
		ids = append(ids, &t.Checks[i].ID)
	}
	for _, id := range ids {
		if *id == 0 {
			*id = b.allocateID()
		}
		if *id >= catalog.MaxTyped {
			return dberr.New(dberr.ProgramLimitExceeded, "there are no OIDs left for types")
		}
		b.counters.NextID = max(b.counters.NextID, *id+1)
	}
	return nil
}

func (b *changeBuilder) nestingDepth(t *catalog.Type, known map[catalog.ID]int) int {
	if known[t.ID] == 0 {
		known[t.ID] = 1
		for i := range t.Columns {
			id, _ := catalog.ElemOID(t.Columns[i].TypeOID())
			if inner := b.s.Catalog.Type(id); inner != nil {
				known[t.ID] = max(known[t.ID], 1+b.nestingDepth(inner, known))
			}
		}
	}
	return known[t.ID]
}

// checkTypeUsable rejects the use of a type that no longer exists, or of a table's row type, which can
// disappear with its table.
func (b *changeBuilder) checkTypeUsable(u usertype.Use) error {
	switch t := b.s.Catalog.Type(u.Of); {
	case t == nil:
		return errSchemaChanged("the type of %s no longer exists", &u)
	case catalog.IsRowType(t.ID):
		return dberr.New(dberr.FeatureNotSupported, "%s cannot use the row type of table \"%s\"", &u, t.Name).
			WithHint("Create a composite type with CREATE TYPE.")
	}
	return nil
}

func (b *changeBuilder) dropType(key string) error {
	t := catalog.Types.Get(b.s.Catalog, key)
	if t == nil {
		return errSchemaChanged("type %s no longer exists", key)
	}
	for _, u := range usertype.Of(b.s.Catalog, t.ID) {
		if j := b.s.JobOf(u.Table.ID); j != nil && u.Type == nil {
			return &BusyError{Job: j.ID}
		}
		if u.Type != t {
			return errSchemaChanged("%s has concurrently started to use type %q", &u, t.Name)
		}
	}
	return nil
}

// usesHeld reports whether a record uses a domain or composite type that a draft has changed.
// Values written in the meantime might be invalid under the new definition.
func usesHeld(s *catalog.Snapshot, r catalog.Record, draft catalog.DraftID) bool {
	var uses []usertype.Use
	switch v := r.Value.(type) {
	case *catalog.Collection:
		uses = usertype.By(v)
	case *catalog.Type:
		uses = usertype.ByType(v)
	}
	for seen := map[catalog.ID]bool{}; len(uses) > 0; uses = uses[1:] {
		t := s.Type(uses[0].Of)
		if t == nil || t.Form == catalog.Enum || seen[t.ID] {
			continue
		}
		if h := catalog.RecordLocks.Get(s, new(catalog.Types.Put(t)).Place()); h != nil && h.Draft == draft {
			return true
		}
		seen[t.ID], uses = true, append(uses, usertype.ByType(t)...)
	}
	return false
}

// checkTypeUses checks the collections that the change puts: no type may have the same name, and
// newly used types must exist.
func (b *changeBuilder) checkTypeUses() error {
	for _, r := range b.Records {
		c, ok := r.Value.(*catalog.Collection)
		if !ok || c.Life == catalog.Dropping {
			continue
		}
		switch t := b.s.Catalog.TypeNamed(c.Schema, c.Name); {
		case t == nil || catalog.IsRowType(t.ID):
		case t.Form == catalog.Composite:
			return dberr.New(dberr.DuplicateTable, "relation \"%s\" already exists", c.Name)
		case !c.IsSequence():
			return errTypeExists(c.Name).WithHint("A relation has an associated type of the same name, " +
				"so you must use a name that doesn't conflict with any existing type.")
		}
		var before []usertype.Use
		if old := b.s.Catalog.Collection(c.ID); old != nil {
			before = usertype.By(old)
		}
		for _, u := range usertype.By(c) {
			if err := b.checkTypeUsable(u); err != nil && !slices.ContainsFunc(before, func(o usertype.Use) bool { return o.Of == u.Of }) {
				return err
			}
		}
	}
	return nil
}
