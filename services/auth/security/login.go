package security

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
)

// Origin describes how a client is connected.
type Origin struct {
	Addr     netip.Addr // see Address
	TLS      bool
	Database string
	// Rescue lets superusers log in with a password regardless of login rules, denied addresses and
	// VALID UNTIL.
	Rescue bool
}

// Rescues reports whether Rescue applies to a role.
func (o Origin) Rescues(role *Role) bool { return o.Rescue && role != nil && role.Superuser }

// Login is a client that has authenticated with the Account's Method.
type Login struct {
	Account
	Origin
}

// MethodNames holds the SQL names of the authentication methods, indexed by bit.
var MethodNames = [...]string{"password", "key", "certificate", "jwt"}

// NamesOfMethods returns the SQL names of a set of methods.
func NamesOfMethods(m catalog.Methods) (names []string) {
	for bit, name := range MethodNames {
		if m&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Methods returns the methods with which a user may log in from an origin, or the reason for
// rejection. The result does not reveal whether the user exists, unless a rule names one of the
// user's groups.
func (r *Snapshot) Methods(user string, o Origin) (catalog.Methods, error) {
	methods, err := r.allowedMethods(user, o)
	if o.Rescues(r.roles[user]) {
		return methods | catalog.ByPassword, nil
	}
	return methods, err
}

func (r *Snapshot) allowedMethods(user string, o Origin) (catalog.Methods, error) {
	if err := r.DeniedAddress(o.Addr); err != nil {
		return 0, err
	}
	all := r.credentials[""]
	if all != nil && len(all.Rules) == 0 {
		return catalog.ByPassword | catalog.ByKey, nil
	}
	for i := 0; all != nil && i < len(all.Rules); i++ {
		switch rule := &all.Rules[i]; {
		case !r.ruleMatches(rule, user, o):
		case rule.Methods == 0:
			return 0, o.loginError("pg_hba.conf rejects connection", user)
		default:
			return rule.Methods, nil
		}
	}
	return 0, o.loginError("no pg_hba.conf entry", user)
}

// Allows returns an error unless a user may log in from an origin with the given method.
func (r *Snapshot) Allows(user string, o Origin, by catalog.Methods) error {
	methods, err := r.Methods(user, o)
	if err == nil && methods&by == 0 {
		err = o.loginError("pg_hba.conf rejects connection", user).
			WithDetail("The user must log in by %s.", strings.Join(NamesOfMethods(methods), " or "))
	}
	return err
}

func (o Origin) loginError(what, user string) *dberr.Error {
	encryption := "no encryption"
	if o.TLS {
		encryption = "SSL encryption"
	}
	return authorizationError("%s for host \"%s\", user %.63q, database \"%s\", %s", what, o.Addr, user, o.Database, encryption).
		WithHint("A superuser can list the rules with SHOW LOGIN RULES.")
}

func (r *Snapshot) ruleMatches(rule *catalog.LoginRule, user string, o Origin) bool {
	if rule.TLS != nil && *rule.TLS != o.TLS ||
		len(rule.From) > 0 && !slices.ContainsFunc(rule.From, func(p netip.Prefix) bool { return p.Contains(o.Addr) }) {
		return false
	}
	if len(rule.Users)+len(rule.Groups) == 0 || slices.Contains(rule.Users, user) {
		return true
	}
	role := r.roles[user]
	return role != nil && slices.ContainsFunc(rule.Groups, func(name string) bool {
		group := r.roles[name]
		return group != nil && role.Reaches(group.ID)
	})
}

// Admit returns an error unless an authenticated client may open a session.
func (r *Snapshot) Admit(l *Login, now time.Time) error {
	if err := r.CheckAccess(l, now); err != nil {
		return err
	}
	role := r.Known(l.Role.Name, l.Role.ID)
	if err := r.Allows(role.Name, l.Origin, l.Method); err != nil {
		return err
	}
	switch {
	case role.NoLogin:
		return authorizationError("role \"%s\" is not permitted to log in", role.Name)
	case r.Privileges(role, catalog.Database, "")&catalog.ConnectPrivilege == 0:
		return dberr.New(dberr.InsufficientPrivilege, "permission denied for database \"%s\"", l.Database).
			WithDetail("User does not have CONNECT privilege.")
	}
	return nil
}

// CheckAccess returns an error if the existing sessions of a login must be terminated. As in
// PostgreSQL, sessions survive changes of the role's name, password, NOLOGIN and CONNECT, and of
// the login rules.
func (r *Snapshot) CheckAccess(l *Login, now time.Time) error {
	role := r.Known(l.Role.Name, l.Role.ID)
	if role == nil {
		return authorizationError("role \"%s\" does not exist", l.Role.Name)
	}
	if l.Method == catalog.ByKey {
		name := l.Name[len(KeyUser):]
		switch k := r.keys[name]; {
		case k == nil || k.SCRAM != l.SCRAM:
			return authorizationError("API key \"%s\" does not exist", name)
		case isExpired(k.Expires, now):
			return authorizationError("API key \"%s\" has expired", name)
		case r.denied[catalog.Denied{APIKey: name}] != nil:
			return authorizationError("API key \"%s\" is denied access", name)
		}
	}
	if err := r.DeniedUser(role); err != nil || l.Rescues(role) {
		return err
	}
	return r.DeniedAddress(l.Addr)
}

// SuperuserCanLogIn reports whether the catalog lets some superuser log in with a password from
// some address. Other methods do not count, because an API key cannot be displayed again and the
// rest depend on frontend settings.
func SuperuserCanLogIn(store *catalog.Snapshot, now time.Time) bool {
	r := &Snapshot{roles: loadRoles(store), denied: loadDenied(store), credentials: loadCredentials(store)}
	// Try the first addresses of each network that a rule names.
	from := []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback(), netip.AddrFrom4([4]byte{192, 0, 2, 1})}
	for _, rule := range store.Rules().Rules {
		for _, p := range rule.From {
			from = append(from, p.Addr(), p.Addr().Next())
		}
	}
	for name, role := range r.roles {
		a := r.Account(name)
		if !role.Superuser || role.NoLogin || a.SCRAM == "" || a.Expired(now) || r.DeniedUser(role) != nil {
			continue
		}
		if slices.ContainsFunc(from, func(addr netip.Addr) bool { return r.Open(name, addr, catalog.ByPassword) }) {
			return true
		}
	}
	return false
}

// Open reports whether a user may log in from an address with one of the methods, with or without
// TLS.
func (r *Snapshot) Open(user string, addr netip.Addr, by catalog.Methods) bool {
	return r.Allows(user, Origin{Addr: addr, TLS: true}, by) == nil || r.Allows(user, Origin{Addr: addr}, by) == nil
}

// WithRules returns a Snapshot for evaluating other login rules. It is valid for no other purpose.
func (r *Snapshot) WithRules(rules []catalog.LoginRule) *Snapshot {
	return &Snapshot{roles: r.roles, denied: r.denied, credentials: map[string]*Credential{"": {Rules: rules}}}
}
