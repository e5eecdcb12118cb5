package membership_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// Tokens that operators create are valid at every member until they expire or are revoked. They
// admit the same roles as the token in the file.
func TestJoinTokens(t *testing.T) {
	var ahead atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3")
	g.options = []membership.Option{membership.WithClock(now)}
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	c := g.control(g.follower())
	createBy := func(r rpcclient.TokenRequest) (made rpcclient.JoinToken, token pki.Token, err error) {
		var text string
		err = settled(func() error {
			made, text, err = c.CreateToken(t.Context(), r)
			return err
		})
		if err == nil {
			token, err = pki.ParseToken(text)
		}
		return made, token, err
	}
	create := func(lifetime time.Duration) (rpcclient.JoinToken, pki.Token, error) {
		return createBy(rpcclient.TokenRequest{Lifetime: lifetime})
	}
	joined := 0
	join := func(token pki.Token, role catalog.Role) error {
		joined++
		reply, err := g.joinBy(token, g.follower(), catalog.Node{Name: fmt.Sprint("s", joined), Role: role, Epoch: 1}, newKey(t))
		if err == nil && (reply.Cluster != "test" || len(reply.Certificate) == 0 || len(reply.CAs) != 1) {
			t.Errorf("got %+v", reply)
		}
		return err
	}

	short, hour, err := create(time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	long, day, err := create(24 * time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, token := range []pki.Token{hour, day} {
		if err := join(token, catalog.RoleStorage); err != nil {
			t.Error(err)
		}
	}
	if err := join(day, catalog.RoleMembership); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("a member joins by a token: %v", err)
	}
	// Attempts with an unknown outcome may have created other tokens.
	listed := func(want ...rpcclient.JoinToken) {
		t.Helper()
		var all []rpcclient.JoinToken
		err := settled(func() error {
			all, err = c.Tokens(t.Context())
			return err
		})
		all = slices.DeleteFunc(all, func(x rpcclient.JoinToken) bool { return x.ID != short.ID && x.ID != long.ID })
		if err != nil || !slices.EqualFunc(all, want, func(a, b rpcclient.JoinToken) bool { return reflect.DeepEqual(a, b) }) {
			t.Errorf("tokens: got %v, %v; want %v", all, err, want)
		}
	}
	listed(short, long)
	ahead.Store(int64(2 * time.Hour))
	listed(long)
	if err := join(hour, catalog.RoleStorage); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("after its end: %v", err)
	}
	revoke := func(id string) error {
		return settled(func() error { return c.RevokeToken(t.Context(), id) })
	}
	if err := revoke(short.ID); !errors.Is(err, dberr.UndefinedObject) {
		t.Errorf("one that has expired is revoked: %v", err)
	}
	if err := revoke(long.ID); err != nil && !errors.Is(err, dberr.UndefinedObject) { // An earlier attempt may have succeeded.
		t.Error(err)
	}
	listed()
	if err := join(day, catalog.RoleStorage); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("a token that was revoked: %v", err)
	}
	for _, lifetime := range []time.Duration{0, -time.Hour, 366 * 24 * time.Hour} {
		if _, _, err := create(lifetime); !errors.Is(err, dberr.InvalidParameterValue) {
			t.Errorf("a token for %v: %v", lifetime, err)
		}
	}

	// A token can be restricted to a single gateway, but not to the membership role.
	if _, _, err := createBy(rpcclient.TokenRequest{Lifetime: time.Hour, Roles: []string{"membership"}}); !errors.Is(err, dberr.InvalidParameterValue) {
		t.Errorf("a token for members: %v", err)
	}
	made, single, err := createBy(rpcclient.TokenRequest{Lifetime: time.Hour, Roles: []string{"gateway"}, Once: true})
	if err != nil || !made.Once || !slices.Equal(made.Roles, []string{"gateway"}) {
		t.Fatalf("got %+v, %v", made, err)
	}
	widened, _ := single.For("gateway", "frontend")
	for _, token := range []pki.Token{single, widened} {
		if err := join(token, catalog.RoleFrontend); !errors.Is(err, dberr.InvalidAuthorization) {
			t.Errorf("a frontend joins by the token of a gateway: %v", err)
		}
	}
	first, key := catalog.Node{Name: "g1", Role: catalog.RoleGateway, Epoch: 1}, newKey(t)
	for range 2 { // The first response may be lost.
		if _, err := g.joinBy(single, g.follower(), first, key); err != nil {
			t.Error(err)
		}
	}
	if err := join(single, catalog.RoleGateway); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("a second process joins by a token for one: %v", err)
	}
	if _, err := g.joinBy(single, g.follower(), first, newKey(t)); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("another key joins by a token for one: %v", err)
	}
}
