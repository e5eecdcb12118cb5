package membership_test

import (
	"bytes"
	"context"
	"crypto"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/credentials"

	"nodedb.internal/membership-svc/membership"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/pki"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
)

// admin returns credentials that present the admin certificate.
func (g *group) admin() credentials.TransportCredentials {
	g.t.Helper()
	creds, err := pki.LoadAdmin(g.certs)
	if err != nil {
		g.t.Fatal(err)
	}
	keys := pki.NewKeyring(nil)
	if err := keys.Install(creds); err != nil {
		g.t.Fatal(err)
	}
	return credentials.NewTLS(keys.Client(pki.Expect{Roles: []pki.Role{pki.Membership}}, "h2"))
}

// join joins a process through a member, using the cluster's token file.
func (g *group) join(m *member, node catalog.Node, key crypto.Signer) (*rpcclient.JoinReply, error) {
	g.t.Helper()
	tokens, err := pki.LoadTokens(filepath.Join(g.certs, pki.TokenFile))
	if err != nil {
		g.t.Fatal(err)
	}
	return g.joinBy(tokens[0], m, node, key)
}

// joinBy joins a process through a member, using the given token.
func (g *group) joinBy(token pki.Token, m *member, node catalog.Node, key crypto.Signer) (*rpcclient.JoinReply, error) {
	g.t.Helper()
	request, err := pki.NewRequest(pki.Identity{Cluster: "test", Role: pki.Role(node.Role), Node: node.Name}, pki.LocalNames(), key)
	if err != nil {
		g.t.Fatal(err)
	}
	conn, err := rpcclient.DialControl(m.p.ControlAddr(), credentials.NewTLS(pki.JoinClient(token, nil, "h2")))
	if err != nil {
		g.t.Fatal(err)
	}
	defer conn.Close()
	var reply *rpcclient.JoinReply
	err = settled(func() error {
		reply, err = rpcclient.NewControl(conn).Join(g.t.Context(), rpcclient.JoinRequest{Node: node, Token: token.Text(), Request: request})
		return err
	})
	return reply, err
}

func newKey(t *testing.T) crypto.Signer {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// control connects to a member's control interface.
func (g *group) control(m *member) *rpcclient.Control {
	g.t.Helper()
	conn, err := rpcclient.DialControl(m.p.ControlAddr(), g.admin())
	if err != nil {
		g.t.Fatal(err)
	}
	g.t.Cleanup(func() { conn.Close() })
	return rpcclient.NewControl(conn)
}

// unsettled reports whether an error only means that leadership changed, which happens on an
// overloaded machine.
func unsettled(err error) bool {
	return errors.Is(err, dberr.NotLeader) || errors.Is(err, dberr.NoLeader) || errors.Is(err, dberr.StatementCompletionUnknown)
}

// settled retries f while it fails because of a leadership change.
func settled(f func() error) error {
	for {
		if err := f(); !unsettled(err) {
			return err
		}
		time.Sleep(10 * time.Millisecond) // No event signals an election to all members.
	}
}

// change executes a change on the current leader, and returns a catalog version that includes it.
func (g *group) change(c *catalog.Change) uint64 {
	g.t.Helper()
	for {
		lead := g.leader()
		v, err := lead.Change(g.t.Context(), c)
		switch {
		case err == nil:
			return v
		case errors.Is(err, dberr.DuplicateTable): // An earlier attempt with an unknown outcome succeeded.
			return snapshot(g.t, lead, 0).Version
		case !unsettled(err):
			g.t.Fatal(err)
		}
	}
}

// follower returns a member that is not the leader.
func (g *group) follower() *member {
	g.t.Helper()
	lead := g.leader()
	for _, m := range g.all() {
		if m != lead {
			return m
		}
	}
	g.t.Fatal("there is one member only")
	return nil
}

func TestEveryMemberAnswersOperators(t *testing.T) {
	g := newGroup(t, membership.Config{InitialShards: 4, InitialStorageNodes: 2}, "m1", "m2", "m3")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	ctx := t.Context()
	c := g.control(g.follower())
	key := newKey(t)
	for i := range 2 {
		reply, err := g.join(g.follower(), catalog.Node{
			Name: fmt.Sprint("s", i), Role: catalog.RoleStorage, Epoch: 2, Control: "127.0.0.1:1", Transport: "127.0.0.1:2",
		}, key)
		if err != nil || reply.Cluster != "test" || len(reply.Certificate) == 0 || len(reply.CAs) != 1 {
			t.Fatalf("got %+v, %v", reply, err)
		}
	}
	_, err := g.join(g.follower(), catalog.Node{Name: "s0", Role: catalog.RoleStorage, Epoch: 1}, key)
	if e, ok := dberr.As(err); !ok || e.Code != dberr.ObjectNotInPrerequisiteState || e.Hint == "" {
		t.Errorf("a process joins with an older epoch: got %#v", err)
	}
	// A process that lost its data directory has a different key.
	if _, err := g.join(g.follower(), catalog.Node{Name: "s0", Role: catalog.RoleStorage, Epoch: 3}, newKey(t)); !errors.Is(err, dberr.DuplicateObject) {
		t.Errorf("a wiped process joins under its old name: got %v", err)
	}
	// Only a member may vouch for another process's key.
	if _, err := c.Join(ctx, rpcclient.JoinRequest{Node: catalog.Node{Name: "x", Role: catalog.RoleStorage, Epoch: 3, Key: "k"}}); !errors.Is(err, dberr.InvalidAuthorization) {
		t.Errorf("an admin forwards a join request: got %v", err)
	}
	for _, m := range g.all() {
		await(t, m, func(s *catalog.Snapshot) bool { return len(s.Shards()) == 4 && len(s.Nodes()) == 5 })
	}

	var nodes []rpcclient.NodeStatus
	err = settled(func() error {
		nodes, err = c.Nodes(ctx)
		return err
	})
	if err != nil || len(nodes) != 5 || nodes[3].Name != "s0" || nodes[3].Transport != "127.0.0.1:2" || nodes[3].Epoch != 2 {
		t.Errorf("nodes: got %+v, %v", nodes, err)
	}
	shards, err := c.Shards(ctx)
	if err != nil || len(shards) != 4 || len(shards[0].Replicas) != 2 || shards[3].Last != catalog.VShards-1 {
		t.Errorf("shards: got %+v, %v", shards, err)
	}
	st, err := c.Status(ctx)
	if err != nil || !st.Ready || st.Term == 0 || st.ClusterID == "" || st.Shards != 4 ||
		st.Nodes != 5 || len(st.Members) != 3 || st.Replication != 3 || st.CatalogVersion == 0 || st.Applied == 0 {
		t.Errorf("status: got %+v, %v", st, err)
	}
	if err := c.TransferLeader(ctx, 0, "m9"); err == nil {
		t.Error("leadership was transferred to an unknown node")
	}
	to := g.follower().name
	if err := settled(func() error { return c.TransferLeader(ctx, 0, to) }); err != nil {
		t.Fatal(err)
	}
	for g.leader().name != to { // On a busy machine, it may have lost leadership again.
		_ = c.TransferLeader(ctx, 0, to)
	}
	if err := c.TransferLeader(ctx, 9, ""); !errors.Is(err, dberr.UndefinedObject) {
		t.Errorf("a shard that is not there: got %v", err)
	}
	if err := settled(func() error { return c.Drain(ctx, "nobody") }); !errors.Is(err, dberr.UndefinedObject) {
		t.Errorf("a node that is not there: got %v", err)
	}
}

// A watcher receives the newest version even if the member that it follows stops, and even if the
// catalog is too large for one message.
func TestWatchersFollowWhicheverMemberAnswers(t *testing.T) {
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	ctx, cancel := context.WithCancel(t.Context())
	var f catalog.Follower
	var controls []*rpcclient.Control
	for _, m := range g.all() {
		controls = append(controls, g.control(m))
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 0; ctx.Err() == nil; i++ {
			_ = controls[i%3].Watch(ctx, f.Current().Version, func(s *catalog.Snapshot) error {
				if s.Version <= f.Current().Version {
					t.Errorf("version %d was sent to a watcher that has %d", s.Version, f.Current().Version)
				}
				return f.Put(s)
			})
		}
	}()
	big := create("big")
	for i := range 60 {
		big.CreateCollection.Collection.Columns = append(big.CreateCollection.Collection.Columns, catalog.Column{
			ID: uint32(i + 3), Name: fmt.Sprint("c", i), Type: big.CreateCollection.Collection.Columns[1].Type, Comment: strings.Repeat("x", 20<<10),
		})
	}
	v := g.change(big)
	s, err := f.AtLeast(ctx, v)
	if err != nil {
		t.Fatal(err)
	}
	if c := s.Lookup("public", "big"); c == nil || len(c.Columns) != 62 {
		t.Fatalf("got %+v", c)
	}
	g.stop(g.leader().name)
	if s, err = f.AtLeast(ctx, g.change(create("t"))); err != nil {
		t.Fatal(err)
	}
	// The received changes must produce the same catalog as the member has.
	for {
		own, err := g.all()[0].catalog.AtLeast(ctx, s.Version)
		if err != nil {
			t.Fatal(err)
		}
		if own.Version == s.Version {
			want, _ := own.Append(nil)
			if got, err := s.Append(nil); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%v: what was sent is not what a member has", err)
			}
			break
		}
		if s, err = f.AtLeast(ctx, own.Version); err != nil {
			t.Fatal(err)
		}
	}
	g.stop(g.all()[0].name)
	cancel()
	<-done
}

// The group grows from one member to three and shrinks back, and works after each step.
func TestMembersAreAddedAndRemoved(t *testing.T) {
	g := newGroup(t, membership.Config{}, "m1")
	g.start("m1")
	g.ready()
	first := g.leader()
	c := g.control(first)
	ctx := t.Context()
	if err := settled(func() error { _, err := c.AddMember(ctx, "m2"); return err }); !errors.Is(err, dberr.UndefinedObject) {
		t.Errorf("a process that never joined: got %v", err)
	}
	v := g.change(create("a"))
	for _, n := range []string{"m2", "m3"} {
		g.start(n) // It registers, but is not ready until it is added.
		await(t, first, func(s *catalog.Snapshot) bool { return s.Node(n) != nil })
		var members []rpcclient.MemberStatus
		err := settled(func() (err error) {
			members, err = c.AddMember(ctx, n)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, x := range members {
			if x.Node == n && !x.Voter {
				t.Errorf("%s has no vote", x.Node)
			}
		}
	}
	g.ready()
	for _, m := range g.all() {
		if snapshot(t, m, v).Lookup("public", "a") == nil {
			t.Errorf("%s lacks the table", m.name)
		}
	}
	// The leader is removed first, by a request sent to itself.
	for _, n := range []string{"m1", "m2"} {
		var members []rpcclient.MemberStatus
		err := settled(func() (err error) {
			members, err = g.control(g.leader()).RemoveMember(ctx, n)
			return err
		})
		if err != nil && !errors.Is(err, dberr.UndefinedObject) { // An earlier attempt may have succeeded.
			t.Fatalf("remove %s: %v", n, err)
		}
		for _, x := range members {
			if x.Node == n {
				t.Errorf("%s is still there: %+v", n, members)
			}
		}
		g.stop(n)
	}
	last := g.leader()
	if last.name != "m3" {
		t.Fatalf("%s leads", last.name)
	}
	g.change(create("b"))
	if err := settled(func() error { _, err := g.control(last).RemoveMember(ctx, "m3"); return err }); !errors.Is(err, dberr.ObjectNotInPrerequisiteState) {
		t.Errorf("the last member: got %v", err)
	}
}

func TestAProcessIsToldToDrain(t *testing.T) {
	g := newGroup(t, membership.Config{}, "m1", "m2", "m3")
	for _, n := range g.names {
		g.start(n)
	}
	g.ready()
	target := g.follower()
	await(t, g.leader(), func(s *catalog.Snapshot) bool { return s.Node(target.name) != nil })
	if err := settled(func() error { return g.control(g.leader()).Drain(t.Context(), target.name) }); err != nil {
		t.Fatal(err)
	}
	if err := target.p.Wait(); err != nil {
		t.Error(err)
	}
	await(t, g.leader(), func(s *catalog.Snapshot) bool { return s.Node(target.name).State == catalog.Draining })
}
