package search

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/embedded"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
	"nodedb.internal/services/testkit/seed"
	"nodedb.internal/test/cluster"
)

// awaitReplicas waits until the given number of nodes have ready shadows with all rows of notes.
func awaitReplicas(s session, nodes int) {
	s.t.Helper()
	awaitAnswer(s, "SELECT count(*) FROM nodedb_index_memory WHERE state = 'ready' AND rows = (SELECT count(v) FROM notes)", fmt.Sprint(nodes*len(notesIndexes)))
}

func TestSearchesAgreeWithScansThroughFaults(t *testing.T) {
	length.Long(t)
	spillEarly(t)
	c := cluster.Start(t, cluster.Config{Shards: 1, Args: map[string][]string{cluster.Storage: {"--log-per-shard", "64KiB"}}})
	s, rows := connect(t, c.DSN(), embedded.User), length.Of(1500, 1500, 10_000)
	s.do(notesTable, insertNotes(1, rows/2, 0), notesIndexes[0])

	// A follower misses the transaction that adds rows and then indexes. It later learns of the indexes
	// before or after it gets the rows.
	lagging := c.ShardFollower()
	lagging.Kill()
	s.do("BEGIN", insertNotes(rows/2, rows, 0), notesIndexes[1], notesIndexes[2], "COMMIT")
	lagging.Start()
	w := startWorkload(t, c.DSN(), seed.Of(t, 1), rows, true)
	steps := length.Of(20, 20, 500)
	for range length.Of(1, 1, 5) {
		w.advance(steps)
		split := c.Home().ID
		c.SplitShard(split)
		c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.ID != split && s.Leader != "" })
		w.advance(steps)

		// The leader dies while the indexes are built again.
		leader, builder, built := c.ShardLeader(), connect(t, c.DSN(), embedded.User), make(chan string, 1)
		go func() {
			answer, _ := builder.ask("REINDEX TABLE notes")
			built <- answer
		}()
		await(t, "a build", func() bool {
			return len(built) > 0 || s.do("SELECT count(*) FROM pg_stat_progress_create_index") != "0"
		})
		leader.Kill()
		w.advance(steps)
		leader.Start()
		if answer := <-built; answer != "REINDEX" {
			t.Fatalf("REINDEX: %s", answer)
		}
		w.advance(steps)
	}

	// The leader's replica of a shard moves to a new node, which gets it as a Raft snapshot.
	added, home := c.Add(cluster.Storage), c.Home()
	c.MoveReplica(home.ID, home.Leader, added.Name)
	c.AwaitShards(func(s rpcclient.ShardStatus) bool { return s.ID != home.ID || slices.Contains(s.Replicas, added.Name) })
	w.advance(steps)
	w.stop()
	w.check(t)
	wantAgreement(s)
	// Each row is in three shadows of each index, so no node lacks a row or has kept one of a shard that it gave up.
	awaitAnswer(s, "SELECT sum(rows) = 9 * (SELECT count(v) FROM notes) AND bool_and(state = 'ready') FROM nodedb_index_memory", "t")
}

func TestFollowerWithLittleIndexMemoryLimitsWrites(t *testing.T) {
	length.Long(t)
	args := map[string][]string{}
	c := cluster.Start(t, cluster.Config{Shards: 1, Args: args})
	s := connect(t, c.DSN(), embedded.User)
	small := c.ShardFollower()
	small.Stop()
	args[cluster.Storage] = []string{"--index-memory", "1MiB"}
	small.Start()

	// The follower's catalog lags while the indexes are built.
	s.do(notesTable, insertNotes(1, 300, 0))
	c.Cut(small, c.Of(cluster.Membership)[0])
	s.do(notesIndexes...)
	s.do(insertNotes(200, 400, 7))
	c.Heal()
	awaitReplicas(s, 3)

	// An index that only the follower has no room for is refused.
	s.do("CREATE TABLE large (id int PRIMARY KEY, words tsvector)", "INSERT INTO large SELECT i, 'word' FROM generate_series(1, 10000) i")
	s.want("CREATE INDEX ON large USING gin (words)", "53200")

	// The leader has room for any of these statements.
	await(t, "the leader to learn of the limit", func() bool {
		_, failed := s.ask("BEGIN; " + insertNotes(401, 5000, 0))
		s.do("ROLLBACK")
		return failed != nil && failed.Code == "53200" && strings.Contains(failed.Detail, small.Name)
	})
	last := fillNotes(s, 400, 100)
	s.do("DELETE FROM notes WHERE id > 300")
	await(t, "an insert to succeed", func() bool {
		_, failed := s.ask(insertNotes(last+1, last+500, 0))
		return failed == nil
	})
	awaitReplicas(s, 3)
	wantAgreement(s)
}
