package redis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hibiken/asynq"
)

// complaints is a logger that fails the test on errors that asynq would only log.
type complaints struct{ *testing.T }

func (complaints) Debug(...any) {}
func (complaints) Info(...any)  {}
func (complaints) Warn(...any)  {}

func TestAsynq(t *testing.T) {
	onlyOnce(t)
	t.Parallel()
	pool := start(t).client(t, 1)
	client, inspector := asynq.NewClientFromRedisClient(pool), asynq.NewInspectorFromRedisClient(pool)
	enqueue := func(name string, options ...asynq.Option) error {
		_, err := client.Enqueue(asynq.NewTask(name, nil), append(options, asynq.TaskID(name), asynq.Retention(time.Hour))...)
		return err
	}
	if err := errors.Join(
		enqueue("plain"), enqueue("unique", asynq.Unique(time.Hour)), enqueue("flaky"), enqueue("broken", asynq.MaxRetry(0)),
		enqueue("soon", asynq.ProcessIn(time.Second)), enqueue("later", asynq.ProcessIn(time.Hour)), enqueue("endless"),
	); err != nil {
		t.Fatal(err)
	}
	if err := enqueue("unique", asynq.Unique(time.Hour)); !errors.Is(err, asynq.ErrDuplicateTask) {
		t.Errorf("a unique task again: %v", err)
	}
	workers := asynq.NewServerFromRedisClient(pool, asynq.Config{
		Concurrency: 4, Logger: complaints{t}, TaskCheckInterval: 20 * time.Millisecond, DelayedTaskCheckInterval: 50 * time.Millisecond,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return 0 },
	})
	if err := workers.Start(asynq.HandlerFunc(handle)); err != nil {
		t.Fatal(err)
	}
	defer workers.Shutdown()

	await := func(want string, list func(string, ...asynq.ListOption) ([]*asynq.TaskInfo, error)) {
		t.Helper()
		poll(t, "the tasks are "+want, func() bool {
			tasks, err := list("default")
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, task := range tasks {
				got = append(got, task.ID+":"+string(task.Result))
			}
			slices.Sort(got)
			return fmt.Sprint(got) == want
		})
	}
	await("[flaky:1 plain:0 soon:0 unique:0]", inspector.ListCompletedTasks)
	await("[broken:]", inspector.ListArchivedTasks)
	await("[later:]", inspector.ListScheduledTasks)
	await("[endless:]", inspector.ListActiveTasks)
	poll(t, "the workers listen", func() bool { return must(t, pool.PubSubNumSub(t.Context(), "asynq:cancel"))["asynq:cancel"] == 1 })
	if err := errors.Join(inspector.CancelProcessing("endless"), inspector.RunTask("default", "later")); err != nil {
		t.Fatal(err)
	}
	await("[endless:1 flaky:1 later:0 plain:0 soon:0 unique:0]", inspector.ListCompletedTasks)
	if q, err := inspector.GetQueueInfo("default"); err != nil || q.ProcessedTotal != 9 || q.FailedTotal != 3 || q.MemoryUsage == 0 {
		t.Errorf("the queue is %+v, %v", q, err)
	}
	if servers, err := inspector.Servers(); err != nil || len(servers) != 1 {
		t.Errorf("the servers are %v, %v", servers, err)
	}
}

// handle runs a task. The task's result is the number of times that it has failed.
func handle(ctx context.Context, task *asynq.Task) error {
	retries, _ := asynq.GetRetryCount(ctx)
	switch {
	case retries > 0:
	case task.Type() == "endless":
		<-ctx.Done()
		return ctx.Err()
	case task.Type() == "flaky" || task.Type() == "broken":
		return errors.New("as it should")
	}
	_, err := fmt.Fprint(task.ResultWriter(), retries)
	return err
}
