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

// Credential holds the password verifier of a role. The entry for the empty name is global: it
// holds the login rules and the verifier from which decoys are derived.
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

// Account is the identity that a client claims.
type Account struct {
	// Name is the user name that the client sent: a role name, or KeyUser followed by an API key's
	// name.
	Name string
	// Method is ByKey if Name has the form of a key's name, whether or not the key exists.
	Method catalog.Methods
	Role   *Role // nil if there is none
	// SCRAM is the verifier. It is empty if no password or key can authenticate the account.
	SCRAM string
	// Until is when the password or key expires, as a timestamptz. It is nil if it never does.
	Until *int64
}

// Account resolves a user name. A role takes precedence over an API key.
func (r *Snapshot) Account(name string) Account {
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

// Expired reports whether the password or key has expired.
func (a *Account) Expired(now time.Time) bool { return isExpired(a.Until, now) }

func isExpired(until *int64, now time.Time) bool {
	if until == nil {
		return false
	}
	t, err := value.FromTime(value.Timestamptz, now)
	return err != nil || t.Int() >= *until
}

// Verifier returns the SCRAM verifier of an account. For an account without one, it returns a decoy
// that no password matches. Like a real salt, the decoy's salt is the same at every frontend and
// after a restart. It is derived from the oldest role's verifier, which clients do not know.
func (r *Snapshot) Verifier(a *Account) Verifier {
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
