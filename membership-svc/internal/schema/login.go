package schema

import (
	"reflect"
	"slices"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/backup"
	"nodedb.internal/services/schema/catalog"
)

// These are the limits on API keys, deny list entries and login rules. The parts of a rule are its
// names and networks.
const maxKeys, maxDenials, maxRules, maxRuleParts = 10_000, 10_000, 256, 32

func (b *changeBuilder) putKey(k *catalog.APIKey) error {
	if err := security.CheckKeyName(k.Name); err != nil {
		return err
	}
	if _, ok := security.ParseVerifier(k.SCRAM); !ok {
		return dberr.New(dberr.InvalidParameterValue, "API key %q has no verifier", k.Name)
	}
	switch old := catalog.APIKeys.Get(b.s.Catalog, k.Name); {
	case old != nil && !reflect.DeepEqual(old, k): // A restore may send the same key again.
		return dberr.New(dberr.DuplicateObject, "API key %q already exists", k.Name)
	case old == nil && len(catalog.APIKeys.All(b.s.Catalog)) >= maxKeys:
		return dberr.New(dberr.ProgramLimitExceeded, "there can be at most %d API keys", maxKeys)
	}
	return b.checkRolesExist(nil, k.Role)
}

func (b *changeBuilder) hasKey(name string) error {
	if catalog.APIKeys.Get(b.s.Catalog, name) == nil {
		return dberr.New(dberr.UndefinedObject, "API key %q does not exist", name)
	}
	return nil
}

func (b *changeBuilder) putDenial(d *catalog.Denial) error {
	if err := checkExactlyOneField("a denial", &d.Denied); err != nil {
		return err
	}
	switch {
	case catalog.Denials.Get(b.s.Catalog, d.Key()) == nil && len(catalog.Denials.All(b.s.Catalog)) >= maxDenials:
		return dberr.New(dberr.ProgramLimitExceeded, "the deny list can have at most %d entries", maxDenials).WithHint("Deny whole networks.")
	case d.Role != 0:
		return b.checkRolesExist(nil, d.Role)
	case d.APIKey != "":
		return b.hasKey(d.APIKey)
	}
	_, err := security.ParseNetwork(d.Network.String())
	return err
}

func (b *changeBuilder) dropDenial(string) error { return nil }

func (b *changeBuilder) putLoginRules(l *catalog.RuleList) error {
	if old := b.s.Catalog.Rules(); old.Version != 0 && l.Version != old.Version+1 && !reflect.DeepEqual(&old, l) {
		return dberr.New(dberr.SerializationFailure, "could not serialize access: the login rules were changed concurrently")
	}
	if len(l.Rules) > maxRules || slices.ContainsFunc(l.Rules, func(r catalog.LoginRule) bool {
		return len(r.Users)+len(r.Groups)+len(r.From) > maxRuleParts
	}) {
		return dberr.New(dberr.ProgramLimitExceeded, "there can be at most %d login rules, each with %d names and networks", maxRules, maxRuleParts)
	}
	return nil
}

// loginKinds lists the record kinds that determine which roles can log in.
var loginKinds = []string{catalog.Users.Name(), catalog.Memberships.Name(), catalog.Denials.Name(), catalog.LoginRules.Name()}

// checkSuperuserCanLogIn refuses a change that locks the last superuser out.
func (b *changeBuilder) checkSuperuserCanLogIn() error {
	mayLockOut := func(r catalog.Record) bool {
		isNewRole := r.Kind == catalog.Users.Name() && b.s.Catalog.User(r.Key) == nil
		return slices.Contains(loginKinds, r.Kind) && !isNewRole
	}
	if !slices.ContainsFunc(b.Records, mayLockOut) {
		return nil
	}
	edit := catalog.Edit(b.s.Catalog)
	for _, r := range b.Records {
		if slices.Contains(loginKinds, r.Kind) {
			edit.Put(r)
		}
	}
	after, now := edit.Snapshot(b.s.Catalog.Version), time.UnixMicro(b.created)
	restoring, _ := after.Setting(backup.RestoreSetting) // A restore adds the login records one at a time.
	if restoring == "" && !security.SuperuserCanLogIn(after, now) && security.SuperuserCanLogIn(b.s.Catalog, now) {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "this change would leave no superuser able to log in with a password").
			WithHint("Allow another superuser to log in with a password first.")
	}
	return nil
}
