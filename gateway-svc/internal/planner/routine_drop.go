package planner

import (
	"reflect"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/usertype"
)

// planDropRoutine plans DROP FUNCTION, PROCEDURE, ROUTINE and AGGREGATE. completeRoutineDrops adds what
// depends on the routines.
func (b *binder) planDropRoutine(p *physical.Prepared, q *ast.DropRoutine) error {
	p.Command, p.Changes = "DROP "+string(q.Type), []*catalog.Change{}
	var ids []catalog.ID
	var names []string
	for i := range q.Routines {
		r, err := b.findDroppedRoutine(&q.Routines[i], q.Type)
		switch code := dberr.CodeOf(err); {
		case err == nil && !slices.Contains(ids, r.ID):
			ids, names = append(ids, r.ID), append(names, b.displayRoutine(r))
			p.Changes = append(p.Changes, &catalog.Change{Record: new(catalog.Routines.Drop(r.ID.Key()))})
		case err == nil:
		case q.IfExists && code == dberr.UndefinedFunction:
			addNotice(p, dberr.SuccessfulCompletion, "%s %s does not exist, skipping", lowerWords(string(q.Type)), writtenSignature(&q.Routines[i]))
		case q.IfExists && (code == dberr.UndefinedObject || code == dberr.InvalidSchemaName):
			addNotice(p, dberr.SuccessfulCompletion, "%s, skipping", err)
		default:
			return err
		}
	}
	if q.Cascade || len(ids) == 0 {
		return nil
	}
	if d := b.routineDropOf(ids, nil); len(d.why) > 0 {
		return b.dependentsError("function", names, d.why)
	}
	return nil
}

func (b *binder) findDroppedRoutine(sig *ast.Signature, as ast.ObjectType) (*catalog.Routine, error) {
	r, err := b.findRoutine(sig, as)
	switch {
	case err != nil:
		return nil, err
	case as == "FUNCTION" && r.Kind == catalog.Aggregate:
		return nil, b.errorf(-1, dberr.WrongObjectType, "\"%s\" is an aggregate function", r.Name).WithHint("Use DROP AGGREGATE to drop aggregate functions.")
	case !catalog.IsRoutineID(r.ID):
		if err := b.authorizer().OwnsRoutine(r); err != nil {
			return nil, err
		}
		return nil, b.errorf(-1, dberr.DependentObjectsStillExist, "cannot drop function %s because it is required by the database system", r.Signature())
	}
	return r, b.authorizer().MayDropRoutine(r)
}

// writtenSignature returns a signature as PostgreSQL's notice for IF EXISTS shows it.
func writtenSignature(sig *ast.Signature) string {
	var types []string
	for _, p := range sig.Params {
		if p.Mode != ast.OutMode {
			types = append(types, joinSchemaName(p.Type.Schema, p.Type.Name)+strings.Repeat("[]", min(p.Type.ArrayDims, 1)))
		}
	}
	return joinSchemaName(sig.Name.Schema, sig.Name.Name) + "(" + strings.Join(types, ",") + ")"
}

// routineDrop lists the objects that are dropped together with some routines.
type routineDrop struct {
	typeDrop
	routines []catalog.ID
}

// routineDropOf finds the objects that must be dropped with routines. It ignores the collections and types
// in gone, which are dropped anyway, except that a domain must lose its calls first.
func (b *binder) routineDropOf(routines, gone []catalog.ID) *routineDrop {
	d, uses := &routineDrop{routines: slices.Clone(routines)}, usertype.AllCalls(b.Snapshot)
	addWhole := func(e catalog.Entity, on string) {
		switch {
		case slices.Contains(gone, e.ID) || slices.Contains(d.views, e.ID) || slices.Contains(d.routines, e.ID):
			return
		case e.Collection != nil:
			d.views = append(d.views, e.ID)
		default:
			d.routines = append(d.routines, e.ID)
		}
		d.addDependent(b.displayEntity(e), on)
	}
	// A generated column can have views of its own, and those can have routines, so this repeats.
	for known := -1; known < len(d.routines)+len(d.views); {
		known = len(d.routines) + len(d.views)
		for _, u := range uses {
			if !slices.Contains(d.routines, u.Of) || u.Table.View != nil && u.Index == nil && u.Trigger == nil || slices.Contains(gone, u.Table.ID) ||
				slices.ContainsFunc(d.parts, func(o usertype.Use) bool { o.Of = u.Of; return o == u }) {
				continue
			}
			if d.parts = append(d.parts, u); u.Type == nil || !slices.Contains(gone, u.Type.ID) {
				d.addDependent(describeCaller(&u), "function "+b.displayRoutine(b.Snapshot.Routine(u.Of)))
			}
			if u.Column != nil && !u.Default {
				for _, e := range b.usersOfColumn(u.Table, u.Column) {
					addWhole(e, u.String())
				}
			}
		}
		for _, e := range b.Snapshot.Dependents(slices.Concat(d.routines, d.views)...) {
			addWhole(e.Entity, b.displayEntity(e.On))
		}
	}
	d.parts = slices.DeleteFunc(d.parts, func(u usertype.Use) bool { return slices.Contains(d.views, u.Table.ID) })
	return d
}

// callersOutside describes the objects that call the routines of a set, and that are not in the set.
func (b *binder) callersOutside(set *dropSet) []string {
	var routines []catalog.ID
	for _, e := range set.plain {
		if catalog.IsRoutineID(e.ID) {
			routines = append(routines, e.ID)
		}
	}
	if routines == nil {
		return nil
	}
	gone := slices.Clone(set.collections)
	for _, t := range set.types {
		gone = append(gone, t.ID)
	}
	return b.routineDropOf(routines, gone).why
}

func describeCaller(u *usertype.Use) string {
	if u.Type != nil && u.Default {
		return "default value for type " + u.Type.Name
	}
	return u.String()
}

// usersOfColumn returns the views and routines that cannot exist without a column.
func (b *binder) usersOfColumn(c *catalog.Collection, col *catalog.Column) (all []catalog.Entity) {
	for _, v := range b.Snapshot.Viewing(c.ID, col.ID) {
		e, _ := catalog.Collections.Put(v).Entity()
		all = append(all, e)
	}
	return append(all, b.routinesUsingColumn(c, col)...)
}

func (b *binder) routinesUsingColumn(c *catalog.Collection, col *catalog.Column) (all []catalog.Entity) {
	for _, r := range b.Snapshot.RoutinesUsing(c.ID, col.ID) {
		e, _ := catalog.Routines.Put(r).Entity()
		all = append(all, e)
	}
	return all
}

// completeRoutineDrops finishes a plan that drops routines, for whatever reason. Routines and collections
// can depend on each other in both directions, so it drops them all in one change. Before that change
// it removes the defaults, checks, policies and triggers that call the routines. Indexes and generated
// columns follow afterwards, because the views that use such a column must be gone first.
func (b *binder) completeRoutineDrops(p *physical.Prepared) error {
	all, gone, at := takeRoutineDrops(p, b.Snapshot)
	if all == nil {
		return nil
	}
	d := b.routineDropOf(all.Routines, gone)
	noticeCascades(p, d.dropped)
	all.IDs, all.Routines = append(all.IDs, d.views...), d.routines
	before, after := &physical.Prepared{}, &physical.Prepared{}
	early := slices.DeleteFunc(slices.Clone(d.parts), func(u usertype.Use) bool { return u.Expanded() })
	generated := map[*catalog.Column]bool{}
	for _, u := range d.parts {
		generated[u.Column] = generated[u.Column] || u.Column != nil && !u.Default
	}
	late := slices.DeleteFunc(d.parts, func(u usertype.Use) bool { return !u.Expanded() || dependsOnColumns(u, generated) })
	if err := b.dropTypes(before, &typeDrop{parts: early}); err != nil {
		return err
	}
	if err := b.dropTypes(after, &typeDrop{parts: late}); err != nil {
		return err
	}
	dropped := map[catalog.ID]bool{}
	for _, id := range all.IDs {
		dropped[id] = true
	}
	noticeCascades(p, b.dropPolicies(dropped, func(p *catalog.Policy) bool {
		return slices.ContainsFunc(d.views, func(id catalog.ID) bool { return p.Uses(id, 0) })
	}))
	added := slices.Concat(before.Changes, []*catalog.Change{{DropCollections: all}}, after.Changes)
	p.Changes = slices.Concat(p.Changes[:at], added, withoutRepeats(p.Changes[at:], added))
	return nil
}

// takeRoutineDrops removes the changes that drop routines and collections from a plan that drops a routine.
// It returns them as one change, together with the IDs of all dropped collections and types, and with
// the place for that change. all is nil if the plan drops no routine.
func takeRoutineDrops(p *physical.Prepared, snap *catalog.Snapshot) (all *catalog.DropCollections, gone []catalog.ID, at int) {
	drops := func(c *catalog.Change, kind string) bool {
		return c.Record != nil && c.Record.Kind == kind && c.Record.Value == nil
	}
	if !slices.ContainsFunc(p.Changes, func(c *catalog.Change) bool { return drops(c, catalog.Routines.Name()) }) {
		return nil, nil, 0
	}
	all, at = &catalog.DropCollections{}, -1
	var rest []*catalog.Change
	for _, c := range p.Changes {
		switch {
		case drops(c, catalog.Routines.Name()):
			if all.Routines = append(all.Routines, catalog.Routines.Get(snap, c.Record.Key).ID); at < 0 {
				at = len(rest)
			}
		case c.DropCollections != nil:
			if all.IDs == nil {
				at = len(rest)
			}
			all.IDs = append(all.IDs, c.DropCollections.IDs...)
		default:
			if rest = append(rest, c); drops(c, catalog.Types.Name()) {
				gone = append(gone, catalog.Types.Get(snap, c.Record.Key).ID)
			}
		}
	}
	p.Changes = rest
	return all, append(gone, all.IDs...), at
}

// withoutRepeats removes from later what the earlier changes have already done. The remaining changes of
// tables skip the version check, because the versions may have advanced.
func withoutRepeats(later, earlier []*catalog.Change) (rest []*catalog.Change) {
	for _, c := range later {
		if x := c.AlterCollection; x != nil {
			x.Actions = slices.DeleteFunc(x.Actions, func(a catalog.Action) bool {
				return slices.ContainsFunc(earlier, func(e *catalog.Change) bool {
					done := e.AlterCollection
					return done != nil && done.ID == x.ID && slices.ContainsFunc(done.Actions, func(o catalog.Action) bool { return reflect.DeepEqual(a, o) })
				})
			})
			if x.Version = 0; len(x.Actions) == 0 {
				continue
			}
		}
		if !slices.ContainsFunc(earlier, func(e *catalog.Change) bool { return reflect.DeepEqual(c, e) }) {
			rest = append(rest, c)
		}
	}
	return rest
}
