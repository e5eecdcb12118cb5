package redis

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"
)

// bull imitates BullMQ 5, because the real library would need Node.js. It uses scripts that take
// MessagePack options and compute most key names themselves, a marker key that wakes workers, and a
// stream of events.
type bull struct {
	*goredis.Client
	add, take, finish *goredis.Script
}

const bullPrefix = "bull:mail:"

// pack encodes names and values as a MessagePack map. Large numbers are floats, as in JavaScript.
func pack(pairs ...any) []byte {
	b := binary.BigEndian.AppendUint16([]byte{0xde}, uint16(len(pairs)/2))
	for _, v := range pairs {
		switch v := v.(type) {
		case string:
			b = append(append(b, 0xd9, byte(len(v))), v...)
		case int64:
			b = binary.BigEndian.AppendUint64(append(b, 0xcb), math.Float64bits(float64(v)))
		case int:
			b = binary.BigEndian.AppendUint16(append(b, 0xcd), uint16(v))
		default:
			b = append(b, 0xc0)
		}
	}
	return b
}

// run sends EVALSHA, and falls back to EVAL if the script is not cached.
func (b bull) run(ctx context.Context, s *goredis.Script, data string, options ...any) *goredis.Cmd {
	options = append(options, "prefix", bullPrefix, "now", time.Now().UnixMilli(), "parent", nil)
	return s.Run(ctx, b, []string{bullPrefix + "wait", bullPrefix + "marker", bullPrefix + "events"}, pack(options...), data)
}

// work processes the given number of jobs.
func (b bull) work(ctx context.Context, jobs int) error {
	for jobs > 0 {
		got, err := b.run(ctx, b.take, "", "token", "mine", "lockDuration", 60_000).Slice()
		if err != nil {
			return err
		}
		if id, ok := got[1].(string); ok {
			jobs--
			err = b.run(ctx, b.finish, `{"sent":true}`, "id", id, "token", "mine", "keep", 3).Err()
		} else if due := got[2].(int64); due > 0 {
			err = b.Do(ctx, "BZPOPMIN", bullPrefix+"marker", max(0.002, time.Until(time.UnixMilli(due)).Seconds())).Err()
		} else {
			err = b.Do(ctx, "BZPOPMIN", bullPrefix+"marker", 0).Err()
		}
		if err != nil && !errors.Is(err, goredis.Nil) {
			return err
		}
	}
	return nil
}

// listen waits for the given number of jobs to complete and returns their IDs in order.
func (b bull) listen(ctx context.Context, jobs int) (completed []string, err error) {
	for last := "0-0"; len(completed) < jobs; {
		got, err := b.XRead(ctx, &goredis.XReadArgs{Streams: []string{bullPrefix + "events", last}}).Result()
		if err != nil {
			return nil, err
		}
		for _, m := range got[0].Messages {
			if last = m.ID; m.Values["event"] == "completed" {
				completed = append(completed, m.Values["jobId"].(string))
			}
		}
	}
	return completed, nil
}

func TestBullMQ(t *testing.T) {
	t.Parallel()
	script := func(name string) *goredis.Script {
		text, err := os.ReadFile(filepath.Join("testdata", "bullmq", name))
		if err != nil {
			t.Fatal(err)
		}
		return goredis.NewScript(string(text))
	}
	options := start(t).options(0)
	options.Protocol, options.ClientName = 2, "bull:bWFpbA==" // as ioredis does; workers are found by name
	ctx, b := bounded(t), bull{goredis.NewClient(options), script("add.lua"), script("take.lua"), script("finish.lua")}
	defer b.Close()
	context.AfterFunc(ctx, func() { b.Close() })
	for _, line := range []string{"redis_version:7.", "maxmemory_policy:noeviction\r\n", "loading:0\r\n"} {
		if info := must(t, b.Info(ctx)); !strings.Contains(info, "\r\n"+line) {
			t.Errorf("INFO lacks %q:\n%s", line, info)
		}
	}
	if list := must(t, b.ClientList(ctx)); !strings.Contains(list, " name="+options.ClientName+" ") {
		t.Errorf("CLIENT LIST lacks the worker:\n%s", list)
	}

	// Jobs that exist before the worker starts run in priority order, after those without a
	// priority.
	for i, priority := range []int{2000, 1, 0} {
		expect(t, b.run(ctx, b.add, `{"to":"ann"}`, "priority", priority), fmt.Sprint(i+1))
	}
	expect(t, b.ZScore(ctx, bullPrefix+"prioritized", "1"), fmt.Sprint(float64(2000<<32+1)))
	if err := b.work(ctx, 3); err != nil {
		t.Fatal(err)
	}
	// Jobs that are added later wake the worker.
	var completed []string
	together(t, 3, func(i int) (err error) {
		switch i {
		case 0:
			return b.work(ctx, 2)
		case 1:
			completed, err = b.listen(ctx, 5)
			return err
		}
		return errors.Join(b.run(ctx, b.add, "{}").Err(), b.run(ctx, b.add, `{"to":"bob"}`, "delay", 100).Err())
	})
	if got := fmt.Sprint(completed); got != "[3 2 1 4 5]" {
		t.Errorf("jobs were completed in the order %s", got)
	}
	expect(t, b.HMGet(ctx, bullPrefix+"5", "data", "opts", "returnvalue", "ats"), `[{"to":"bob"} {"delay":100} {"sent":true} 1]`)
	expect(t, b.ZCard(ctx, bullPrefix+"completed"), "3")
	expect(t, b.Exists(ctx, bullPrefix+"active", bullPrefix+"delayed", bullPrefix+"5:lock"), "0")
	expect(t, b.run(ctx, b.finish, "null", "id", "5", "token", "mine"), "-2")
}
