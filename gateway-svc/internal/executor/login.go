package executor

import (
	"cmp"
	"context"
	"slices"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
	"nodedb.internal/services/sql/value/temporal"
)

// checkDenyList rejects the session of a user on the deny list, in case its frontend has not received the
// entry yet.
func (g *Gateway) checkDenyList(s *rpcclient.Session) error {
	rights := g.deps.Registries.For(g.deps.Catalog.Current().Committed())
	return rights.DeniedUser(rights.Known(s.User, catalog.ID(s.UserID)))
}

// mayChangeLogins checks that the session may run a command that controls logins.
func (x *execution) mayChangeLogins(command string) error {
	return cmp.Or(x.requireWritable(command), x.requireSuperuser("execute "+command))
}

// changeLogins stores or deletes a catalog record, and sets the command tag.
func (x *execution) changeLogins(ctx context.Context, command string, r catalog.Record) error {
	if err := x.applyCatalogChanges(ctx, &catalog.Change{Record: &r}); err != nil {
		return err
	}
	return x.setTag(command)
}

// reportMissing reports that the object to drop does not exist: as an error, or as a notice with IF
// EXISTS.
func (x *execution) reportMissing(command string, ifExists bool, format string, name any) error {
	err := dberr.New(dberr.UndefinedObject, format+" does not exist", name)
	if !ifExists {
		return err
	}
	x.res.Notices = append(x.res.Notices, rpcclient.Notice{
		Severity: "NOTICE", SQLState: dberr.SuccessfulCompletion.SQLState(), Message: err.Message + ", skipping",
	})
	return x.setTag(command)
}

// namedRole looks up the role that an API key or a deny list entry names.
func (x *execution) namedRole(name string) (*catalog.User, error) {
	switch name {
	case "current_user", "current_role":
		name = x.view.User()
	case "session_user":
		name = x.view.SessionUser()
	}
	if u := x.view.snap.User(name); u != nil {
		return u, nil
	}
	return nil, dberr.New(dberr.UndefinedObject, "role \"%s\" does not exist", name)
}

var keyColumns = []rpcclient.Column{textColumn("user"), textColumn("key"), textColumn("expires")}

// createKey runs CREATE API KEY. The key appears only in the returned row and is never stored.
func (x *execution) createKey(ctx context.Context, s *ast.CreateKey) error {
	const command = "CREATE API KEY"
	if err := cmp.Or(x.mayChangeLogins(command), security.CheckKeyName(s.Name)); err != nil {
		return err
	}
	role, err := x.namedRole(s.Role)
	if err != nil {
		return err
	}
	if user := security.KeyUser + s.Name; x.view.snap.User(user) != nil {
		return dberr.New(dberr.DuplicateObject, "role \"%s\" has the name by which the key would log in", user).
			WithHint("Give the key another name.")
	}
	k := &catalog.APIKey{Name: s.Name, Role: role.ID, Created: microsSinceEpoch(clock.Now())}
	if s.Expires != nil {
		if k.Expires, err = x.parseExpiry(*s.Expires, k.Created); err != nil {
			return err
		}
	}
	var key string
	if key, k.SCRAM, err = security.NewKey(s.Name); err != nil {
		return err
	}
	if err := x.changeLogins(ctx, command, catalog.APIKeys.Put(k)); err != nil {
		return err
	}
	if role.NoLogin {
		x.warn(dberr.Warning, "the key cannot be used until role \""+role.Name+"\" has LOGIN")
	}
	t := newTable(keyColumns...)
	t.add(security.KeyUser+k.Name, key, timeText(k.Expires))
	return x.sendTable(t, command)
}

// parseExpiry parses an expiration time, given either as an interval from now or as a timestamp.
func (x *execution) parseExpiry(text string, now int64) (*int64, error) {
	env := x.view.valueEnv()
	at, err := value.Parse(value.Of(value.Interval), text, env)
	if err == nil {
		at, err = temporal.AddInterval(value.NewInt(value.Timestamptz, now), at, 1, env)
	} else {
		at, err = value.Parse(value.Of(value.Timestamptz), text, env)
	}
	switch {
	case err != nil || at.Int() <= now:
		return nil, dberr.New(dberr.InvalidParameterValue, "invalid value for EXPIRES: %.80q", text).
			WithHint("Specify an interval such as '90d', or a time in the future.")
	case !value.IsFinite(at):
		return nil, nil
	}
	return new(at.Int()), nil
}

func (x *execution) dropKey(ctx context.Context, s *ast.DropKey) error {
	const command = "DROP API KEY"
	if err := x.mayChangeLogins(command); err != nil {
		return err
	}
	if catalog.APIKeys.Get(x.view.snap, s.Name) == nil {
		return x.reportMissing(command, s.IfExists, "API key %q", s.Name)
	}
	return x.changeLogins(ctx, command, catalog.APIKeys.Drop(s.Name))
}

// runDenyOrAllow runs DENY and ALLOW.
func (x *execution) runDenyOrAllow(ctx context.Context, s *ast.Deny) error {
	command := "DENY"
	if s.Allow {
		command = "ALLOW"
	}
	if err := x.mayChangeLogins(command); err != nil {
		return err
	}
	who, err := x.denialTarget(s)
	if err != nil {
		return err
	}
	// Even a change that seems to have no effect is sent to membership, because this gateway's
	// catalog may be stale.
	entry := catalog.Denials.Get(x.view.snap, who.Key())
	switch {
	case s.Allow:
		if entry == nil {
			x.warn(dberr.Warning, "\""+s.Name+"\" is not on the deny list")
		}
		return x.changeLogins(ctx, command, catalog.Denials.Drop(who.Key()))
	case x.matchesDenial(who):
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "DENY %s would lock this session out", s.What).
			WithHint("Run it as another superuser, or from another address.")
	case entry == nil:
		entry = &catalog.Denial{Denied: who, By: x.view.SessionUser(), Since: microsSinceEpoch(clock.Now())}
	}
	return x.changeLogins(ctx, command, catalog.Denials.Put(entry))
}

// denialTarget returns the user, key or network that DENY or ALLOW names.
func (x *execution) denialTarget(s *ast.Deny) (who catalog.Denied, err error) {
	switch s.What {
	case "USER":
		u, err := x.namedRole(s.Name)
		if err != nil {
			return who, err
		}
		who.Role = u.ID
	case "KEY":
		if who.APIKey = s.Name; catalog.APIKeys.Get(x.view.snap, s.Name) == nil {
			err = dberr.New(dberr.UndefinedObject, "API key %q does not exist", s.Name)
		}
	default:
		who.Network, err = security.ParseNetwork(s.Name)
	}
	return who, err
}

// matchesDenial reports whether a deny list entry matches the session's user or address.
func (x *execution) matchesDenial(who catalog.Denied) bool {
	role := x.loginRole(x.privileges())
	return role != nil && role.ID == who.Role || who.Network.Contains(security.Address(x.req.Session.RemoteAddr))
}

func (x *execution) createLoginRule(ctx context.Context, s *ast.CreateLoginRule) error {
	const command = "CREATE LOGIN RULE"
	if err := x.mayChangeLogins(command); err != nil {
		return err
	}
	rule, err := loginRule(s)
	if err != nil {
		return err
	}
	old := x.view.snap.Rules().Rules
	at, taken := findRule(old, s.Number)
	if taken {
		return dberr.New(dberr.DuplicateObject, "login rule %d already exists", s.Number)
	}
	for _, name := range slices.Concat(rule.Users, rule.Groups) {
		if x.view.snap.User(name) == nil {
			x.warn(dberr.Warning, "role \""+name+"\" does not exist")
		}
	}
	return x.putRules(ctx, command, slices.Insert(slices.Clone(old), at, rule))
}

func loginRule(s *ast.CreateLoginRule) (catalog.LoginRule, error) {
	rule := catalog.LoginRule{Number: s.Number, Users: s.Users, Groups: s.Groups, TLS: s.TLS}
	if slices.Contains(s.Users, catalog.EverybodyName) || slices.Contains(s.Groups, catalog.EverybodyName) {
		rule.Users, rule.Groups = nil, nil
	}
	for _, text := range s.From {
		network, err := security.ParseNetwork(text)
		if err != nil {
			return rule, err
		}
		rule.From = append(rule.From, network)
	}
	for _, name := range s.Methods {
		bit := slices.Index(security.MethodNames[:], name)
		if bit < 0 {
			return rule, dberr.New(dberr.InvalidParameterValue, "invalid authentication method \"%s\"", name).
				WithHint("Valid methods are PASSWORD, KEY, CERTIFICATE and JWT.")
		}
		rule.Methods |= 1 << bit
	}
	return rule, nil
}

func findRule(rules []catalog.LoginRule, number int32) (int, bool) {
	return slices.BinarySearchFunc(rules, number, func(r catalog.LoginRule, n int32) int { return cmp.Compare(r.Number, n) })
}

func (x *execution) dropLoginRule(ctx context.Context, s *ast.DropLoginRule) error {
	const command = "DROP LOGIN RULE"
	if err := x.mayChangeLogins(command); err != nil {
		return err
	}
	old := x.view.snap.Rules().Rules
	at, found := findRule(old, s.Number)
	if !found {
		return x.reportMissing(command, s.IfExists, "login rule %d", s.Number)
	}
	return x.putRules(ctx, command, slices.Delete(slices.Clone(old), at, at+1))
}

// putRules replaces the login rules, unless they would prevent the session's user from logging in
// again from the same address.
func (x *execution) putRules(ctx context.Context, command string, rules []catalog.LoginRule) error {
	user, from := nameOf(x.loginRole(x.privileges())), security.Address(x.req.Session.RemoteAddr)
	const anyhow = ^catalog.Methods(0)
	if r := x.privileges(); r.Open(user, from, anyhow) && !r.WithRules(rules).Open(user, from, anyhow) {
		return dberr.New(dberr.ObjectNotInPrerequisiteState, "the login rules would lock user \"%s\" out at %s", user, from).
			WithHint("Once any rule exists, logins that match no rule are refused. Create a rule for yourself first, and drop it last.")
	}
	return x.changeLogins(ctx, command, catalog.LoginRules.Put(&catalog.RuleList{Version: x.view.snap.Rules().Version + 1, Rules: rules}))
}
