package executor

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/feed"
	"nodedb.internal/gateway-svc/internal/group"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/value"
)

// This file has the statements that define and list consumer groups.

func (x *execution) runCreateGroup(ctx context.Context, s *ast.CreateGroup) error {
	x.res.Tag = "CREATE CONSUMER GROUP"
	if err := x.requireWritable(x.res.Tag); err != nil {
		return err
	}
	source, err := x.view.findSource(ctx, s.Group.Source, group.AnySource)
	if err != nil {
		return err
	}
	if s.IfNotExists && x.view.snap.GroupNamed(source.ID, s.Group.Name) != nil {
		x.noteSkipped(dberr.DuplicateObject, "consumer group \""+s.Group.Name+"\" already exists")
		return nil
	}
	g := group.New(s.Group.Name, x.view.User(), source.ID)
	if err := group.SetOptions(g, s.Options); err != nil {
		return err
	}
	if err := x.checkWebhook(g); err != nil {
		return err
	}
	return x.createGroup(ctx, g)
}

// createGroup stores a new group, whose offsets begin as its field Start says.
func (x *execution) createGroup(ctx context.Context, g *catalog.Group) error {
	if err := x.resolveStart(ctx, g, ""); err != nil {
		return err
	}
	return x.changeGroup(ctx, catalog.Groups.Put(g))
}

// changeGroup stores or drops the record of a group, in one transaction with its offsets.
func (x *execution) changeGroup(ctx context.Context, r catalog.Record) error {
	c := &catalog.Change{Record: &r}
	if err := x.authorizer().Change(c); err != nil {
		return err
	}
	return x.defineTasks(ctx, func() error { return x.applyCatalogChanges(ctx, c) })
}

// resolveStart computes the position for g.Start. given is the position that RESET TO has named.
func (x *execution) resolveStart(ctx context.Context, g *catalog.Group, given string) (err error) {
	if err := x.authorizer().Change(&catalog.Change{Record: new(catalog.Groups.Put(g))}); err != nil {
		return err
	}
	source, log := group.SourceOf(x.g.deps.Catalog.Current().Committed(), g.Source), groupLog{x: x, group: g}
	var position change.Position
	switch {
	case len(given) > group.MaxPositionText: // The catalog stores it.
		return dberr.New(dberr.ProgramLimitExceeded, "the position of RESET cannot be longer than %d bytes", group.MaxPositionText).
			WithHint("Use the position of an earlier event that has a shorter key.")
	case g.Start == catalog.StartAtPositions:
		if position, err = change.ParsePosition(given); err == nil {
			err = group.CheckPast(ctx, log, position)
		}
		if err == nil { // The read fails if events after the position are gone.
			_, err = log.ReadEvents(ctx, feed.EventRequest{Source: g.Source, After: position, Limit: 1, Strict: true})
		}
	case g.Start == catalog.StartWithSnapshot && x.view.snap.Stream(g.Source) == nil:
		return dberr.New(dberr.WrongObjectType, "only a consumer group of a change stream can start with a snapshot")
	case g.Start != catalog.StartAtEarliest:
		var now uint64
		if now, err = log.Now(ctx); g.Start == catalog.StartAtLatest {
			position = change.End(now)
		} else {
			position = feed.SnapshotAt(now)
		}
	case source != nil:
		position, err = x.g.deps.Feed.Earliest(ctx, g.Source)
	}
	// Unlike Beginning, the end of a timestamp makes a read fail if events after it have been trimmed.
	group.StartAt(g, g.Start, cmp.Or(position, change.End(0)))
	return err
}

func (x *execution) runAlterGroup(ctx context.Context, s *ast.AlterGroup) error {
	x.res.Tag = "ALTER CONSUMER GROUP"
	if err := x.requireWritable(x.res.Tag); err != nil {
		return err
	}
	old, _, err := x.view.findGroup(ctx, s.Group, group.AnySource)
	if err != nil {
		return err
	}
	g := *old
	switch {
	case s.Reset != "":
		g.Start, g.Resets = catalog.GroupStart(s.Reset), g.Resets+1
		err = x.resolveStart(ctx, &g, s.Position)
	case s.Owner != "":
		g.Owner = cmp.Or(map[string]string{"current_user": x.view.User(), "current_role": x.view.User(), "session_user": x.view.SessionUser()}[s.Owner], s.Owner)
		if x.view.snap.User(g.Owner) == nil {
			err = dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", g.Owner)
		}
	case s.Pause || s.Resume:
		err = pauseWebhook(&g, s.Pause)
	default:
		err = group.SetOptions(&g, s.Options)
	}
	if err == nil && g.Webhook != old.Webhook {
		err = x.checkWebhook(&g)
	}
	if err != nil {
		return err
	}
	return x.changeGroup(ctx, catalog.Groups.Put(&g))
}

func (x *execution) runDropGroup(ctx context.Context, s *ast.DropGroup) error {
	x.res.Tag = "DROP CONSUMER GROUP"
	if err := x.requireWritable(x.res.Tag); err != nil {
		return err
	}
	g, _, err := x.view.findGroup(ctx, s.Group, group.AnySource)
	if missing, ok := dberr.As(err); ok && missing.Code == dberr.UndefinedObject && s.IfExists {
		x.noteSkipped(dberr.SuccessfulCompletion, missing.Message)
		return nil
	} else if err != nil {
		return err
	}
	return x.changeGroup(ctx, catalog.Groups.Drop(g.ID.Key()))
}

// noteSkipped sends the notice of IF EXISTS or IF NOT EXISTS.
func (x *execution) noteSkipped(code dberr.Code, why string) {
	x.res.Notices = append(x.res.Notices, rpcclient.Notice{Severity: "NOTICE", SQLState: code.SQLState(), Message: why + ", skipping"})
}

// showTopics runs SHOW TOPICS.
func (x *execution) showTopics(t *table) {
	for _, c := range x.visibleCollections() {
		if c.IsTopic() {
			t.add(c.Schema, c.Name, c.Owner, value.TextOf(c.TopicPolicy().Interval(), nil))
		}
	}
}

// showGroups runs SHOW CONSUMER GROUPS, which lists the groups that the current user can use.
func (x *execution) showGroups(ctx context.Context, t *table, on *ast.Name) error {
	groups := catalog.Groups.All(x.view.snap)
	if on != nil {
		source, err := x.view.findSource(ctx, *on, group.AnySource)
		if err != nil {
			return err
		}
		groups = x.view.snap.GroupsOf(source.ID)
	}
	slices.SortFunc(groups, func(a, b *catalog.Group) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Name, b.Name))
	})
	for _, g := range groups {
		if source := group.SourceOf(x.view.snap, g.Source); source != nil && group.CheckMember(x.privileges(), x.currentRole(), g) == nil {
			t.add(source.Schema, source.Name, g.Name, g.Owner, strconv.Itoa(g.Partitions), value.TextOf(value.NewInterval(0, 0, g.Lease.Microseconds()), nil))
		}
	}
	return nil
}

// GroupStatuses returns the committed state of a group's partitions for a system view. It returns nothing for a
// group that the statement's own transaction is creating.
func (v *sessionView) GroupStatuses(ctx context.Context, g *catalog.Group) ([]group.Status, error) {
	committed := v.x.g.deps.Catalog.Current().Committed()
	source := group.SourceOf(committed, g.Source)
	if source == nil || committed.Group(g.ID) == nil {
		return nil, nil
	}
	return group.Statuses(ctx, v.QueryEventTables, groupLog{x: v.x, group: g}, g, source)
}
