package web

import (
	"testing"
	"time"

	"nodedb.internal/services/catalog"
	"nodedb.internal/services/security"
)

func TestTokensEnd(t *testing.T) {
	now := time.Unix(1e9, 0)
	one, _ := security.ScramVerifier("one")
	two, _ := security.ScramVerifier("two")
	v, _ := security.ParseVerifier(one)
	key, _, _ := security.ScramKeys("one", v.Salt, v.Iterations)
	ada, bare := &catalog.User{ID: 7, Name: "ada", SCRAM: one}, &catalog.User{ID: 7, Name: "ada"}
	token := newToken(ada, key, now.Add(time.Second))
	for name, c := range map[string]struct {
		token string
		user  *catalog.User
		good  bool
	}{
		"in its time":               {token, ada, true},
		"after it":                  {newToken(ada, key, now), ada, false},
		"made of the verifier":      {newToken(ada, v.StoredKey, now.Add(time.Hour)), ada, false},
		"cut short":                 {token[:20], ada, false},
		"with another claim":        {token + "AAAA", ada, false},
		"with a new password":       {token, &catalog.User{ID: 7, Name: "ada", SCRAM: two}, false},
		"of a user that is gone":    {token, nil, false},
		"of an earlier namesake":    {token, &catalog.User{ID: 8, Name: "ada", SCRAM: one}, false},
		"of one without a password": {newToken(bare, key, now.Add(time.Hour)), bare, false},
	} {
		if _, err := tokenUser(c.token, func(string) *catalog.User { return c.user }, now); (err == nil) != c.good {
			t.Errorf("%s: got %v, want good = %v", name, err, c.good)
		}
	}
}
