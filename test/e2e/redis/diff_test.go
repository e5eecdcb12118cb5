package redis

import (
	"testing"

	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/redisdiff"
)

// rounds returns a small number, because package command compares the commands at length. These
// tests cover the layers around it.
func rounds() int {
	if onCluster {
		return length.Of(2, 2, 200)
	}
	return length.Of(4, 6, 500)
}

func TestRandomCommands(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := s.dial(t, "")
	if _, err := c.Do(false, [][]string{{"CONFIG", "SET", "notify-keyspace-events", redisdiff.EventClasses}}); err != nil {
		t.Fatal(err)
	}
	events, err := s.dial(t, "").Events(c.Do)
	if err != nil {
		t.Fatal(err)
	}
	redisdiff.Run(t, redisdiff.Config{Target: c.Do, Events: events, Rounds: rounds(), Transactions: true})
}

func TestRandomCommandsOverShards(t *testing.T) {
	length.Long(t)
	t.Parallel()
	s := start(t)
	s.sql(t, "CREATE COLLECTION wide TYPE KEYSPACE SPREAD")
	redisdiff.Run(t, redisdiff.Config{
		Target: s.dial(t, "wide").Do, Rounds: rounds(),
		Transactions: true, Unqueued: []string{"keys", "dbsize", "flushdb"},
	})
}

// With a tiny memory limit and restarts, the compared data has been read back from disk.
func TestRandomCommandsFromDisk(t *testing.T) {
	length.Long(t)
	if onCluster || onRedis {
		t.Skip("it restarts a node of this process")
	}
	t.Parallel()
	s := start(t, "--kv-memory", "16KiB")
	c := s.dial(t, "")
	redisdiff.Run(t, redisdiff.Config{
		Target: func(v3 bool, commands [][]string) ([]byte, error) { return c.Do(v3, commands) },
		Rounds: rounds(), Transactions: true,
		Pause: func(round, phase int) {
			if phase == 1+round%2 { // restart while objects are large, before or after their last changes
				c.Close()
				s.stop(t)
				s.launch(t)
				c = s.dial(t, "")
			}
		},
	})
}
