package command_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/command"
	"nodedb.internal/services/redis/keyspace/object"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/testkit/peer"
	"nodedb.internal/services/testkit/redisdiff"
)

func TestScriptsAgainstRedis(t *testing.T) {
	text, err := os.ReadFile("testdata/scripts.txt")
	if err != nil {
		t.Fatal(err)
	}
	redis, err := redisdiff.Dial(peer.Redis(t))
	if err != nil {
		t.Fatal(err)
	}
	defer redis.Close()
	commands := [][]string{
		{"EVAL", "return 1", "x"}, {"EVAL", "return 1", "-1"}, {"EVAL", "return 1", "1"},
		{"EVAL_RO", "return redis.call('get', 'a')", "0"},
		{"EVAL_RO", "return redis.call('del', 'a')", "0"},
		{"EVAL_RO", "return redis.pcall('publish', 'a', 'b')", "0"},
		{"EVAL_RO", "#!lua\nreturn 1", "0"},
		{"EVAL_RO", "#!lua flags=no-writes\nreturn 1", "0"},
	}
	for line := range strings.SplitSeq(strings.ReplaceAll(string(text), "\\\n", "\x00"), "\n") {
		if line != "" && !strings.HasPrefix(line, "# ") {
			commands = append(commands, []string{"EVAL", strings.ReplaceAll(line, "\x00", "\n"), "2", "k1", "k2", "1700000000123", "b", ""})
		}
	}
	ours := &scratchTarget{command.Scratch{Keyspace: new(catalog.Collection)}}
	for _, args := range commands {
		for _, v3 := range []bool{false, true} {
			want, err := redis.Do(v3, [][]string{args})
			if err != nil {
				t.Fatalf("%q: %v", args, err)
			}
			if got, err := ours.do(v3, [][]string{args}); err != nil || string(got) != string(want) {
				t.Errorf("%s (RESP3: %v): %v\n got %q\nwant %q", args[:3], v3, err, got, want)
				break
			}
		}
	}
}

func runScript(c *command.Call, body string) error {
	_, err := c.RunGroup(keyspace.Segment{Commands: keyspace.AppendCommand(nil, "EVAL", body, "0")})
	return err
}

func TestAScriptEndsAtAKeyThatCannotBeHad(t *testing.T) {
	locked := errors.New("locked")
	db := &command.Scratch{Keyspace: new(catalog.Collection), Fetch: func([]byte) (*object.Object, int64, error) { return nil, 0, locked }}
	err := runScript(&command.Call{DB: db, Privileges: ^catalog.Privileges(0)}, "pcall(redis.pcall, 'get', 'a') redis.call('get', 'b')")
	if !errors.Is(err, locked) || len(db.Keys) != 1 {
		t.Errorf("got %v and the keys %v, want %v and one key", err, db.Keys, locked)
	}
}

func TestAScriptHasTheRightsOfItsUser(t *testing.T) {
	c := &command.Call{DB: &command.Scratch{Keyspace: new(catalog.Collection)}, Privileges: catalog.SelectPrivilege}
	if err := runScript(c, "return redis.call('set', 'a', 1)"); err != nil || !strings.HasPrefix(string(c.Buf), "-NOPERM") {
		t.Errorf("got %q, %v; want NOPERM", c.Buf, err)
	}
}

func TestAScriptBeyondALimitIsUndone(t *testing.T) {
	c := &command.Call{DB: &command.Scratch{Keyspace: new(catalog.Collection)}, Privileges: ^catalog.Privileges(0)}
	if err := runScript(c, "pcall(string.rep, 'a', 1e9)"); !errors.As(err, new(command.Undone)) {
		t.Errorf("got %q, %v; want it undone", c.Buf, err)
	}
}
