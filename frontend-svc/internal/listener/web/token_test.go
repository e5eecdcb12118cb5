package web

import (
	"testing"
	"time"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

func TestTokensEnd(t *testing.T) {
	now := time.Unix(1e9, 0)
	one, _ := security.ScramVerifier("one")
	two, _ := security.ScramVerifier("two")
	v, _ := security.ParseVerifier(one)
	key, _, _ := security.ScramKeys("one", v.Salt, v.Iterations)
	account := func(id catalog.ID, verifier string) *security.Account {
		return &security.Account{Name: "ada", Role: &security.Role{User: catalog.User{ID: id}}, SCRAM: verifier}
	}
	ada, bare := account(7, one), account(7, "")
	token := newToken(ada, key, now.Add(time.Second))
	for name, c := range map[string]struct {
		token string
		user  *security.Account
		good  bool
	}{
		"before it expires":        {token, ada, true},
		"expired":                  {newToken(ada, key, now), ada, false},
		"forged from the verifier": {newToken(ada, v.StoredKey, now.Add(time.Hour)), ada, false},
		"truncated":                {token[:20], ada, false},
		"with another claim":       {token + "AAAA", ada, false},
		"with a new password":      {token, account(7, two), false},
		"dropped user":             {token, &security.Account{Name: "ada"}, false},
		"recreated user":           {token, account(8, one), false},
		"user without a password":  {newToken(bare, key, now.Add(time.Hour)), bare, false},
	} {
		if read, ok := readToken(c.token, now); (ok && read.matchesAccount(c.user)) != c.good {
			t.Errorf("%s: want good = %v", name, c.good)
		}
	}
}
