package executor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// loginLists defines the SHOW commands that list login settings for superusers.
var loginLists = map[string]struct {
	columns []string
	fill    func(*table, *catalog.Snapshot)
}{
	"API KEYS":    {[]string{"name", "role", "created", "expires", "state"}, listKeys},
	"DENIED":      {[]string{"kind", "name", "by", "since"}, listDenied},
	"LOGIN RULES": {[]string{"number", "for", "from", "tls", "using"}, listRules},
}

func (x *execution) showLogins(t *table, what string) error {
	if err := x.requireSuperuser("execute SHOW " + what); err != nil {
		return err
	}
	loginLists[what].fill(t, x.view.snap)
	return x.sendTable(t, "SHOW")
}

func listKeys(t *table, snap *catalog.Snapshot) {
	names, now := namesOfRoles(snap), microsSinceEpoch(clock.Now())
	for _, k := range catalog.APIKeys.All(snap) {
		state := "valid"
		if catalog.Denials.Get(snap, catalog.Denied{APIKey: k.Name}.Key()) != nil {
			state = "denied"
		} else if k.Expires != nil && *k.Expires <= now {
			state = "expired"
		}
		t.add(k.Name, names[k.Role], timeText(&k.Created), timeText(k.Expires), state)
	}
}

func listDenied(t *table, snap *catalog.Snapshot) {
	names := namesOfRoles(snap)
	for _, d := range catalog.Denials.All(snap) {
		kind, name, _ := strings.Cut(d.Key(), " ")
		t.add(kind, cmp.Or(names[d.Role], name), d.By, timeText(&d.Since))
	}
}

func listRules(t *table, snap *catalog.Snapshot) {
	list := func(items []string, none string) string { return cmp.Or(strings.Join(items, ", "), none) }
	for _, r := range snap.Rules().Rules {
		who, from, tls := slices.Clone(r.Users), []string(nil), "any"
		for _, g := range r.Groups {
			who = append(who, "group "+g)
		}
		for _, p := range r.From {
			from = append(from, p.String())
		}
		if r.TLS != nil && *r.TLS {
			tls = "with"
		} else if r.TLS != nil {
			tls = "without"
		}
		t.add(strconv.Itoa(int(r.Number)), list(who, "all"), list(from, "all"), tls, list(security.NamesOfMethods(r.Methods), "reject"))
	}
}

func namesOfRoles(snap *catalog.Snapshot) map[catalog.ID]string {
	names := map[catalog.ID]string{}
	for _, u := range snap.Roles() {
		names[u.ID] = u.Name
	}
	return names
}

// timeText formats a timestamptz. It formats nil as "never".
func timeText(at *int64) string {
	if at == nil {
		return "never"
	}
	t, _ := value.ToTime(value.NewInt(value.Timestamptz, *at))
	return t.Format(time.RFC3339)
}
