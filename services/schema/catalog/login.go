package catalog

import "net/netip"

// These are the record kinds that control logins.
var (
	APIKeys = defineKind(Kind[APIKey]{
		name: "api_key", key: func(k *APIKey) string { return k.Name }, public: (*APIKey).withoutSecrets,
		target: (*APIKey).target, references: (*APIKey).walkReferences, grantsAccess: true,
	})
	Denials = defineKind(Kind[Denial]{name: "denial", key: (*Denial).Key, references: (*Denial).walkReferences})
	// LoginRules is a single record, because the rules are only meaningful as a list.
	LoginRules = defineKind(Kind[RuleList]{name: "login_rules", key: func(*RuleList) string { return "all" }})
)

// APIKey is a credential for logging in as a role. Its times are timestamptz values.
type APIKey struct {
	Name string `json:"name"`
	Role ID     `json:"role"`
	// SCRAM is the key's verifier, in the same form as User.SCRAM.
	SCRAM   string `json:"scram"`
	Created int64  `json:"created"`
	Expires *int64 `json:"expires,omitempty"` // nil if the key never expires
}

func (k *APIKey) withoutSecrets() *APIKey {
	n := *k
	n.SCRAM = Withheld
	return &n
}

// Denied identifies the role, API key or network that is denied access. Exactly one field is set.
type Denied struct {
	Role    ID           `json:"role,omitempty"`
	APIKey  string       `json:"api_key,omitempty"`
	Network netip.Prefix `json:"network,omitzero"`
}

// Key returns the key of the Denial record for d.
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

// Methods is a set of authentication methods. The bits are stored.
type Methods uint8

// These are the authentication methods.
const (
	ByPassword Methods = 1 << iota
	ByKey
	ByCertificate
	ByJWT
)

// LoginRule determines how the clients that match it may log in.
type LoginRule struct {
	Number int32 `json:"number"`
	// The rule matches Users and the members of Groups, or every user if both are empty. The names
	// need not belong to existing roles.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// An empty From matches any address. A nil TLS matches connections with and without TLS.
	From []netip.Prefix `json:"from,omitempty"`
	TLS  *bool          `json:"tls,omitempty"`
	// Methods is empty if the rule rejects the connection.
	Methods Methods `json:"methods,omitempty"`
}

// RuleList holds all login rules, sorted by Number. The first matching rule applies.
type RuleList struct {
	// Version is one greater than the version of the list that this list replaces.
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
