package catalog

import "net/netip"

// The kinds that say who may log in.
var (
	APIKeys = define(Kind[APIKey]{
		name: "api_key", key: func(k *APIKey) string { return k.Name }, public: (*APIKey).public,
		target: (*APIKey).target, references: (*APIKey).references, grantsAccess: true,
	})
	Denials = define(Kind[Denial]{name: "denial", key: (*Denial).Key, references: (*Denial).references})
	// LoginRules is one record, since rules make sense together only.
	LoginRules = define(Kind[RuleList]{name: "login_rules", key: func(*RuleList) string { return "all" }})
)

// APIKey logs in as a role. Its times are timestamptz.
type APIKey struct {
	Name string `json:"name"`
	Role ID     `json:"role"`
	// SCRAM is what is kept of the key, as of a User's password.
	SCRAM   string `json:"scram"`
	Created int64  `json:"created"`
	Expires *int64 `json:"expires,omitempty"` // nil: never
}

func (k *APIKey) public() *APIKey {
	n := *k
	n.SCRAM = Withheld
	return &n
}

// Denied is a role, a key or a network: exactly one field is set.
type Denied struct {
	Role    ID           `json:"role,omitempty"`
	APIKey  string       `json:"api_key,omitempty"`
	Network netip.Prefix `json:"network,omitzero"`
}

// Key returns the key of its Denial.
func (d Denied) Key() string {
	switch {
	case d.Role != 0:
		return "user " + d.Role.Key()
	case d.APIKey != "":
		return "key " + d.APIKey
	}
	return "address " + d.Network.String()
}

// Denial is an entry of the deny list.
type Denial struct {
	Denied
	By    string `json:"by"`
	Since int64  `json:"since"` // a timestamptz
}

// Methods is a set of ways to prove who one is. The bits are stored.
type Methods uint8

// The methods.
const (
	ByPassword Methods = 1 << iota
	ByKey
	ByCertificate
	ByJWT
)

// LoginRule says how those whom it is for may log in.
type LoginRule struct {
	Number int32 `json:"number"`
	// Users and the members of Groups are whom it is for; without both, everybody. They are names,
	// which need not be any role's.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// From is empty for anywhere, TLS nil for with and without.
	From []netip.Prefix `json:"from,omitempty"`
	TLS  *bool          `json:"tls,omitempty"`
	// Methods is empty for a rule that rejects.
	Methods Methods `json:"methods,omitempty"`
}

// RuleList has all login rules, by Number. The first that fits decides.
type RuleList struct {
	// Version is one above that of the list which this one replaces.
	Version uint64      `json:"version"`
	Rules   []LoginRule `json:"rules,omitempty"`
}

// Rules returns the login rules, which must not be changed.
func (s *Snapshot) Rules() RuleList {
	if l := LoginRules.Get(s, "all"); l != nil {
		return *l
	}
	return RuleList{}
}
