package security

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// Credential is the password of a role. That of the empty name is about everybody: it has the
// login rules, and the verifier of which decoys are made.
type Credential struct {
	SCRAM      string
	ValidUntil *int64
	Rules      []catalog.LoginRule
}

func loadCredentials(store *catalog.Snapshot) map[string]*Credential {
	all := &Credential{Rules: slices.Clone(store.Rules().Rules)}
	credentials, oldest := map[string]*Credential{"": all}, catalog.ID(0)
	for u := range store.EachRole {
		if u.SCRAM == "" {
			continue
		}
		credentials[u.Name] = &Credential{SCRAM: u.SCRAM, ValidUntil: u.ValidUntil}
		if oldest == 0 || u.ID < oldest {
			oldest, all.SCRAM = u.ID, u.SCRAM
		}
	}
	return credentials
}

// Account is whom a client claims to be.
type Account struct {
	// Name is what the client has said: a role's name, or KeyUser and a key's.
	Name string
	// Method is ByKey for the name of a key, whether there is such a key or not.
	Method catalog.Methods
	Role   *Role // nil if there is none
	// SCRAM is what the claim is proven against; empty if nothing can prove it.
	SCRAM string
	// Until is when that ends, as a timestamptz; nil: never.
	Until *int64
}

// Account returns what a name stands for. A role's name counts before a key's.
func (r *Rights) Account(name string) Account {
	a := Account{Name: name, Method: catalog.ByPassword, Role: r.roles[name]}
	if key, ok := strings.CutPrefix(name, KeyUser); ok && a.Role == nil {
		a.Method = catalog.ByKey
		if k := r.keys[key]; k != nil && r.roles[k.User] != nil {
			a.Role, a.SCRAM, a.Until = r.roles[k.User], k.SCRAM, k.Expires
		}
	} else if c := r.credentials[name]; c != nil && a.Role != nil {
		a.SCRAM, a.Until = c.SCRAM, c.ValidUntil
	}
	return a
}

// Expired tells whether the password, or the key, is too old.
func (a *Account) Expired(now time.Time) bool { return expired(a.Until, now) }

func expired(until *int64, now time.Time) bool {
	if until == nil {
		return false
	}
	t, err := value.FromTime(value.Timestamptz, now)
	return err != nil || t.Int() >= *until
}

// Verifier returns what a proof is checked against. For an account that has nothing it is a decoy,
// which nothing proves. Its salt is the same each time, at every frontend and after a restart, as
// a real one is; it follows from what no client knows, the oldest verifier.
func (r *Rights) Verifier(a *Account) Verifier {
	if v, ok := ParseVerifier(a.SCRAM); ok {
		return v
	}
	secret, rounds := "", ScramIterations
	if all := r.credentials[""]; all != nil {
		secret = all.SCRAM
	}
	if v, ok := ParseVerifier(secret); ok && a.Method != catalog.ByKey {
		rounds = v.Iterations
	}
	derive := func(what string) []byte {
		h := hmac.New(sha256.New, []byte(secret))
		fmt.Fprintf(h, "%s of nobody: %s", what, a.Name)
		return h.Sum(nil)
	}
	return Verifier{Iterations: rounds, Salt: derive("salt")[:saltBytes], StoredKey: derive("stored key"), ServerKey: derive("server key")}
}
