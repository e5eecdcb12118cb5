package authorize

import "nodedb.internal/services/schema/catalog"

// putGroup authorizes creating or changing a consumer group. A new owner must be able to read the source.
func (j *Authorizer) putGroup(g *catalog.Group) error {
	if changesWebhook(j.snap.Group(g.ID), g) && !j.role.Inherits(catalog.UseWebhooks) {
		return permissionError("must be superuser or have privileges of pg_use_webhooks to define a webhook")
	}
	if old := j.snap.Group(g.ID); old != nil {
		if err := j.mustActAs(old.Owner, "consumer group", old.Name); err != nil || old.Owner == g.Owner {
			return err
		}
	}
	owner, err := j.forOwner(g.Owner)
	if err != nil {
		return err
	}
	source, found := j.sourceOf(g)
	if !found {
		return errGone
	}
	if !owner.hasAnyPrivilege(catalog.SelectPrivilege, source.Object, source.Owner) {
		return permissionError("permission denied for %s %s", source.Type, source.Name)
	}
	return nil
}

// changesWebhook reports whether g has a webhook that old, which may be nil, lacks. Pausing is no change,
// so that an owner can always stop a webhook.
func changesWebhook(old, g *catalog.Group) bool {
	if g.Webhook == nil || old == nil || old.Webhook == nil {
		return g.Webhook != nil
	}
	before := *old.Webhook
	before.Paused = before.Paused || g.Webhook.Paused
	return before != *g.Webhook
}

// dropGroup also allows the owner of the source to drop a group, because the group makes the source keep events.
func (j *Authorizer) dropGroup(g *catalog.Group) error {
	if g == nil {
		return nil
	}
	if source, found := j.sourceOf(g); found && j.MayDrop(source.Owner, source.Schema, "", "") == nil {
		return nil
	}
	return j.MustOwn(g.Owner, "consumer group", g.Name)
}

// sourceOf returns the change stream or the topic that a group reads.
func (j *Authorizer) sourceOf(g *catalog.Group) (catalog.Entity, bool) {
	if s := j.snap.Stream(g.Source); s != nil {
		return catalog.Streams.Put(s).Entity()
	}
	return j.snap.EntityAt(catalog.Collections.Drop(g.Source.Key()))
}
