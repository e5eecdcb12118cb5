package command_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/resp"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
)

// scratchTarget is a redisdiff target that runs commands on a Scratch.
type scratchTarget struct{ db command.Scratch }

func (s *scratchTarget) do(v3 bool, commands [][]string) ([]byte, error) {
	c, turn := command.Call{DB: &s.db, Privileges: ^catalog.Privileges(0)}, keyspace.Segment{}
	if v3 {
		turn.Flags = keyspace.V3
	}
	for _, args := range commands {
		s.db.Time, turn.Commands = time.Now().UnixMilli(), keyspace.AppendCommand(turn.Commands[:0], args...)
		var undone command.Undone
		switch _, err := c.RunGroup(turn); {
		case errors.Is(err, command.ErrBlocked): // no other client writes, so the command would time out
			c.NullArray()
		case errors.As(err, &undone):
			c.Error(string(undone))
		case err != nil:
			return nil, err
		}
	}
	return c.Buf, nil
}

func (s *scratchTarget) events() (events []string, err error) {
	for len(s.db.Messages) > 0 && err == nil {
		var m keyspace.Message
		m, s.db.Messages, err = keyspace.NextMessage(s.db.Messages)
		events = append(events, fmt.Sprintf("%s %s", m.Channel, m.Payload))
	}
	return events, err
}

// Replies, events and stored data must match redis-server.
func TestAgainstRedis(t *testing.T) {
	for _, group := range append(redisdiff.Groups(), "all") {
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			s := &scratchTarget{command.Scratch{Keyspace: &catalog.Collection{Schema: keyspace.Schema, Name: keyspace.Name(0), Events: redisdiff.EventClasses}}}
			cfg := redisdiff.Config{Target: s.do, Events: s.events, Rounds: length.Of(8, 16, 1000)}
			if group != "all" {
				cfg.Groups = []string{group}
			}
			redisdiff.Run(t, cfg)
		})
	}
}

// notCompared lists the commands that no template covers, with the reason.
var notCompared = map[string]string{
	"publish":  "a Scratch has no subscribers",
	"spublish": "a Scratch has no subscribers",
	"pubsub":   "a Scratch has no subscribers",
	"move":     "not supported",
	"swapdb":   "not supported",
	"dump":     "not supported",
	"restore":  "not supported",
	"migrate":  "not supported",
}

func TestEveryCommandIsCompared(t *testing.T) {
	compared := redisdiff.Commands()
	for _, s := range command.All() {
		if why := notCompared[s.Name]; compared[s.Name] == (why != "") {
			t.Errorf("%s: in a template of redisdiff: %v; reason for being in none: %q", s.Name, compared[s.Name], why)
		}
	}
}

// askRedis sends a command to Redis and returns the strings and numbers in the reply. It returns
// nil for an error reply.
func askRedis(t *testing.T, c *redisdiff.Conn, args ...string) (texts []string) {
	b, err := c.Do(false, [][]string{args})
	for err == nil && len(b) > 0 && b[0] != '-' {
		var token resp.Token
		if token, b, err = resp.Next(b); !token.Nests() {
			texts = append(texts, string(token.Text))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return texts
}

// The specs must match those of Redis, because they determine the keys by which commands are routed
// and locked.
func TestSpecsAreThoseOfRedis(t *testing.T) {
	redis, err := redisdiff.Dial(peer.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Close()
	for _, s := range command.All() {
		info := askRedis(t, redis, "COMMAND", "INFO", s.Name)
		if len(info) < 2 || info[1] != fmt.Sprint(s.Arity) {
			t.Errorf("%s has the arity %d; Redis says %q", s.Name, s.Arity, info[:min(2, len(info))])
			continue
		}
		// The flags come between the arity and the key positions. The keys of subcommands are
		// compared below.
		places := slices.DeleteFunc(info[2:], func(text string) bool { return strings.Trim(text, "-0123456789") != "" })[:3]
		if got := fmt.Sprint([]int{s.Keys.First, s.Keys.Last, s.Keys.Step}); got != fmt.Sprint(places) && places[0] != "0" && s.Name != "spublish" {
			t.Errorf("%s has its keys at %s, want %s", s.Name, got, places)
		}
	}
	wrong := map[string]bool{}
	for _, args := range redisdiff.Samples(5) {
		s, want := command.Lookup([]byte(args[0])), askRedis(t, redis, append([]string{"COMMAND", "GETKEYS"}, args...)...)
		if s == nil || want == nil || wrong[s.Name] {
			continue
		}
		raw, _, _ := keyspace.NextCommand(keyspace.AppendCommand(nil, args...), nil)
		var got []string
		for _, key := range s.AppendKeys(nil, raw) {
			got = append(got, string(key))
		}
		if wrong[s.Name] = !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))); wrong[s.Name] {
			t.Errorf("%q has the keys %q, want %q", args, got, want)
		}
	}
}
