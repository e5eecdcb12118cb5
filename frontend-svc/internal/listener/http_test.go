package listener

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/xdg-go/scram"
	"go.uber.org/goleak"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// withPassword returns a catalog in which the user ada has the given password.
func withPassword(t *testing.T, password string, version uint64) *catalog.Snapshot {
	client, err := scram.SHA256.NewClient("", password, "")
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.GetStoredCredentialsWithError(scram.KeyFactors{Salt: "salt", Iters: security.ScramIterations})
	if err != nil {
		t.Fatal(err)
	}
	b64 := base64.StdEncoding.EncodeToString
	verifier := fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", c.Iters, b64([]byte(c.Salt)), b64(c.StoredKey), b64(c.ServerKey))
	return catalog.Edit(nil).PutUser(&catalog.User{ID: 10, Name: "ada", SCRAM: verifier}).
		PutUser(&catalog.User{ID: 11, Name: "nopass"}).Snapshot(version)
}

func TestLifeOfADoorOfHTTP(t *testing.T) {
	var ready atomic.Bool
	var users atomic.Pointer[catalog.Snapshot]
	users.Store(withPassword(t, "old", 1))
	enter := func(r *http.Request) error {
		c := ConnOf(r.Context())
		if err := c.Admit(); err != nil {
			return err
		}
		name, password, _ := r.BasicAuth()
		login, err := c.Login(r.Context(), name, password)
		if err != nil {
			return err
		}
		return c.Register(login)
	}
	cfg := DefaultConfig()
	cfg.MaxConnections, cfg.Reserved = 1, 0
	cfg.DrainTimeout = time.Hour // idle connections must close without waiting for it
	d, err := NewHTTP(Protocol{Name: "test"}, cfg, Options{Ready: ready.Load, Catalog: users.Load},
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if err := enter(r); err != nil {
				w.WriteHeader(ToClientError(err).HTTP)
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Listen("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	go func() { served <- d.Serve(t.Context(), context.Background()) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	get := func(user string, want int) {
		t.Helper()
		resp, err := http.Get("http://" + user + "@" + d.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: got %s, want %d", user, resp.Status, want)
		}
	}
	get("ada:old", 503)
	ready.Store(true)
	get("ada:old", 200)
	get("ada:old", 200)
	get("ada:new", 401)
	get("bob:old", 401)
	get("nopass:", 401)
	users.Store(withPassword(t, "new", 2))
	get("ada:old", 401)
	get("ada:new", 200)
	full := d.Full()
	d.Drain(t.Context())
	if full == nil || d.Full() != nil {
		t.Errorf("Full with one client: %v; with none: %v", full, d.Full())
	}
	get("ada:new", 503)
}
