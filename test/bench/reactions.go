package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"time"
)

// reactionRows is the number of rows that one round inserts.
const reactionRows = 5000

const auditFunction = `CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (NEW.id, to_jsonb(NEW)); RETURN NULL; END'`

func init() {
	register(
		Benchmark{Name: "events/webhook-delivery", Unit: "events/s", Reference: "5,000 events/s", AtLeast: 1, Start: webhookRun},
		Benchmark{Name: "events/async-trigger", Unit: "events/s", Reference: "synchronous trigger", Start: asyncTriggerRun},
	)
}

// measureInsert inserts the rows of a round into a table, and returns their rate until await has returned.
func measureInsert(s *server, table string, round int, await func() error) (float64, error) {
	began := time.Now()
	err := s.runPsql(fmt.Sprintf("INSERT INTO %s SELECT g, 'x' FROM generate_series(%d, %d) g", table, round*reactionRows+1, (round+1)*reactionRows))
	if err == nil {
		err = await()
	}
	return reactionRows / time.Since(began).Seconds(), err
}

// webhookRun measures how fast the changes of a large insert reach a receiver on this machine.
func webhookRun(dir string) (Run, error) {
	received := make(chan int, reactionRows)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		var body struct{ Data struct{ Events []struct{} } }
		json.NewDecoder(req.Body).Decode(&body)
		received <- len(body.Data.Events)
	}))
	s, err := startNodeDB(dir, "--webhook-allow", receiver.Listener.Addr().String())
	if err != nil {
		receiver.Close()
		return Run{}, err
	}
	stop := func() {
		s.stop()
		receiver.Close()
	}
	err = s.runPsql("CREATE TABLE t (id int PRIMARY KEY, v text)",
		fmt.Sprintf("CREATE CHANGE STREAM s ON t WITH (webhook_url = '%s', webhook_secret = 'bench')", receiver.URL))
	if err != nil {
		stop()
		return Run{}, err
	}
	round := -1
	return Run{Stop: stop, Round: func() (float64, float64, error) {
		round++
		rate, err := measureInsert(s, "t", round, func() error {
			for left := reactionRows; left > 0; {
				select {
				case n := <-received:
					left -= n
				case <-time.After(time.Minute):
					return errors.New("the webhook has stopped delivering")
				}
			}
			return nil
		})
		return rate, 5000, err
	}}, nil
}

// asyncTriggerRun compares the time until all audit rows of a large insert exist, with an asynchronous and
// with a synchronous trigger.
func asyncTriggerRun(dir string) (Run, error) {
	s, err := startNodeDB(dir)
	if err != nil {
		return Run{}, err
	}
	err = s.runPsql("CREATE TABLE later (id int PRIMARY KEY, v text)", "CREATE TABLE at_once (LIKE later INCLUDING ALL)",
		"CREATE TABLE audit (id int PRIMARY KEY, new jsonb)", auditFunction,
		"CREATE TRIGGER audit AFTER INSERT ON later FOR EACH ROW WITH (execution = async) EXECUTE FUNCTION audit()",
		"CREATE TRIGGER audit AFTER INSERT ON at_once FOR EACH ROW EXECUTE FUNCTION audit()")
	if err != nil {
		s.stop()
		return Run{}, err
	}
	round := -1
	measure := func(table string) (float64, error) {
		round++
		last := strconv.Itoa((round + 1) * reactionRows)
		return measureInsert(s, table, round, func() error {
			for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(50 * time.Millisecond) {
				if found, err := s.askPsql("SELECT id FROM audit WHERE id = " + last); err != nil || strings.Contains(found, last) {
					return err
				}
			}
			return errors.New("the trigger has stopped firing")
		})
	}
	return Run{Stop: s.stop, Round: func() (ours, reference float64, err error) {
		if ours, err = measure("later"); err == nil {
			reference, err = measure("at_once")
		}
		return ours, reference, err
	}}, nil
}
