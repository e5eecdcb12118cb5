package lostanswers

import (
	"strconv"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/testkit/length"
)

func TestTopicStatementsThatAreAskedForAgain(t *testing.T) {
	length.Long(t)
	n, _ := start(t)
	f := newFrontend(t, n, 1)
	f.must("CREATE TOPIC jobs", "CREATE TOPIC")
	f.must("CREATE CONSUMER GROUP g ON jobs", "CREATE CONSUMER GROUP")

	// Each attempt chooses a shard at random, so a retry usually goes to another one than the first attempt.
	for i := range 8 {
		const sql = "PUBLISH TO jobs 'once'"
		first := f.lanes.Take()
		if arrives := i%2 == 0; arrives {
			f.ask(first, sql)
		}
		retry := first.Try()
		if tag, _ := f.ask(retry, sql); tag != "PUBLISH 1" {
			t.Errorf("the retry gives %s", tag)
		}
		f.ask(first, sql) // A late copy of the first attempt must change nothing.
		f.wantRows("SELECT count(*) FROM TOPIC jobs", strconv.Itoa(i+1))
		f.lanes.Free(retry)
	}

	// A receipt commits once, in any session.
	res, err := f.g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: f.s, SQL: "SELECT FROM TOPIC jobs CONSUMER GROUP g LIMIT 5"}, &rows{})
	if err != nil || res.Err != nil {
		t.Fatal(err, res)
	}
	other, commit := newFrontend(t, n, 2), "COMMIT OFFSETS ON jobs CONSUMER GROUP g RECEIPT '"+res.Receipt+"'"
	other.must(commit, "COMMIT OFFSETS")
	other.must(commit, "serialization_failure")
	other.wantRows("SELECT count(*) FROM TOPIC jobs CONSUMER GROUP g", "3")
}
