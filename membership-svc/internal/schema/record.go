package schema

import (
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// rules holds, for each kind of record that can be put or dropped directly, the function that
// validates the record and assigns its IDs. Other kinds are changed in other ways.
var rules = map[string]func(b *changeBuilder, r catalog.Record) error{
	catalog.Users.Name():    newRule(catalog.Users, (*changeBuilder).putUser, nil),
	catalog.Settings.Name(): newRule(catalog.Settings, (*changeBuilder).putSetting, nil),

	catalog.Memberships.Name(): newRule(catalog.Memberships, (*changeBuilder).putMembership, nil),
	catalog.ACLs.Name():        newRule(catalog.ACLs, (*changeBuilder).putACL, nil),
	catalog.DefaultACLs.Name(): newRule(catalog.DefaultACLs, (*changeBuilder).putDefaultACL, nil),

	catalog.Schemas.Name():    (*changeBuilder).schemaRecord,
	catalog.Types.Name():      newRule(catalog.Types, (*changeBuilder).putType, (*changeBuilder).dropType),
	catalog.Routines.Name():   newRule(catalog.Routines, (*changeBuilder).putRoutine, (*changeBuilder).dropRoutine),
	catalog.Extensions.Name(): newRule(catalog.Extensions, (*changeBuilder).putExtension, (*changeBuilder).dropExtension),
	catalog.Schedules.Name():  newRule(catalog.Schedules, (*changeBuilder).putSchedule, (*changeBuilder).dropSchedule),

	catalog.Streams.Name(): newRule(catalog.Streams, (*changeBuilder).putStream, (*changeBuilder).dropStream),

	catalog.Groups.Name(): newRule(catalog.Groups, (*changeBuilder).putGroup, (*changeBuilder).dropGroup),

	catalog.APIKeys.Name():    newRule(catalog.APIKeys, (*changeBuilder).putKey, (*changeBuilder).hasKey),
	catalog.Denials.Name():    newRule(catalog.Denials, (*changeBuilder).putDenial, (*changeBuilder).dropDenial),
	catalog.LoginRules.Name(): newRule(catalog.LoginRules, (*changeBuilder).putLoginRules, nil),
}

// newRule builds the rule for one kind. put may modify its copy of the value. If drop is nil, records
// of the kind cannot be dropped.
func newRule[V any](k *catalog.Kind[V], put func(*changeBuilder, *V) error, drop func(b *changeBuilder, key string) error) func(*changeBuilder, catalog.Record) error {
	return func(b *changeBuilder, r catalog.Record) error {
		v, ok := r.Value.(*V)
		switch {
		case ok:
			changed := *v
			if err := put(b, &changed); err != nil {
				return err
			}
			r = k.Put(&changed)
		case drop == nil:
			return dberr.New(dberr.FeatureNotSupported, "a %s cannot be dropped", r.Kind)
		default:
			if err := drop(b, r.Key); err != nil {
				return err
			}
			if err := b.refuseDependents(r); err != nil {
				return err
			}
		}
		b.putRecord(r)
		return nil
	}
}

// refuseDependents refuses to drop a record without which other entities cannot exist.
func (b *changeBuilder) refuseDependents(r catalog.Record) error {
	e, ok := b.s.Catalog.EntityAt(r)
	if !ok {
		return nil
	}
	if lines := b.describeDependents(e.ID); len(lines) > 0 {
		return stillUsed(describeEntity(e)+" because other objects depend on it", lines)
	}
	return nil
}

func (b *changeBuilder) applyRecord(r catalog.Record) error {
	rule := rules[r.Kind]
	if rule == nil {
		return dberr.New(dberr.FeatureNotSupported, "a catalog record of kind %q cannot be changed directly", r.Kind)
	}
	return rule(b, r)
}

func (b *changeBuilder) putUser(u *catalog.User) error {
	if err := checkName("role", u.Name); err != nil {
		return err
	}
	if old := catalog.Users.Get(b.s.Catalog, u.Name); old != nil {
		u.ID = old.ID
	} else {
		u.ID = b.allocateID()
	}
	return nil
}

// maxSetting is the size of the longest value of a setting, in bytes.
const maxSetting = 64 << 10

func (b *changeBuilder) putSetting(p *catalog.Setting) error {
	if err := checkName("setting", p.Name); err != nil {
		return err
	}
	if len(p.Value) > maxSetting {
		return dberr.New(dberr.InvalidParameterValue, "value of setting %q has %d bytes, at most %d are allowed", p.Name, len(p.Value), maxSetting)
	}
	if check := settings[p.Name]; check != nil {
		if err := check(p.Value); err != nil {
			return dberr.New(dberr.InvalidParameterValue, "invalid value for parameter %q: %q", p.Name, p.Value).WithHint("%v", err)
		}
	}
	return nil
}
