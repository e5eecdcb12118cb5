package executor

import (
	"context"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/notify"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/txn"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/wire"
)

// maxChannels limits the channels that a session listens to, because their names are sent with each
// of its statements.
const maxChannels = 1000

// runListen runs LISTEN.
func (x *execution) runListen(s *ast.Listen) error {
	if err := x.block.countSettingChange(len(x.view.current[wire.Listening]) + len(s.Channel)); err != nil {
		return err
	}
	switch channels := wire.Channels(x.view.current[wire.Listening]); {
	case slices.Contains(channels, s.Channel):
	case len(channels) >= maxChannels:
		return dberr.New(dberr.ConfigurationLimitExceeded, "too many channels in one session").
			WithHint("A session may listen to %d.", maxChannels)
	default:
		x.listenTo(append(channels, s.Channel))
	}
	return x.setTag("LISTEN")
}

// runUnlisten runs UNLISTEN.
func (x *execution) runUnlisten(s *ast.Unlisten) error {
	if err := x.block.countSettingChange(len(x.view.current[wire.Listening])); err != nil {
		return err
	}
	channels := wire.Channels(x.view.current[wire.Listening])
	x.listenTo(slices.DeleteFunc(channels, func(name string) bool { return s.All || name == s.Channel }))
	return x.setTag("UNLISTEN")
}

func (x *execution) listenTo(channels []string) {
	switch setting, was := strings.Join(channels, "\x00"), x.view.current[wire.Listening]; setting {
	case was:
	case "":
		x.view.assignSetting(wire.Listening, nil, false)
	default:
		x.view.assignSetting(wire.Listening, &setting, false)
	}
}

// Channels returns the channels that the session listens to.
func (v *sessionView) Channels() []string { return v.x.req.Session.Channels() }

// Notify queues a notification until the statement ends.
func (v *sessionView) Notify(channel, payload string) (err error) {
	n := wire.Notification{PID: v.BackendPID(), Channel: strings.Clone(channel), Payload: strings.Clone(payload)}
	v.x.raised, err = v.x.raised.With(n)
	return err
}

// runNotify runs NOTIFY.
func (x *execution) runNotify(s *ast.Notify) error {
	x.res.Tag = "NOTIFY"
	return x.dispatchNotifications(x.view.Notify(s.Channel, s.Payload), func(err error) error { return err })
}

// finishStatement ends a planned statement whose execution returned err.
func (x *execution) finishStatement(ctx context.Context, remote *txn.Stmt, rows int64, err error) error {
	if err == nil && x.raised != nil && x.block == nil { // Do all waiting first: an announcement delays all later notifications.
		if err = remote.EnforceKeys(ctx); err == nil {
			err = x.within.Ready(ctx)
		}
	}
	return x.dispatchNotifications(err, func(err error) error { return remote.Finish(ctx, rows, err) })
}

// dispatchNotifications calls end and passes on the statement's notifications. In a block, it adds them to the
// block. Outside a block, end commits the statement, so the notifications are announced to the
// frontends before it and confirmed or withdrawn after it.
func (x *execution) dispatchNotifications(err error, end func(error) error) error {
	raised, b := x.raised, x.block
	x.raised = nil
	switch {
	case raised == nil:
	case b == nil: // Announce even after an error, because the outcome may be unknown.
		decide := x.g.announceNotifications(raised)
		defer func() { decide(err) }()
	case err == nil:
		b.mu.Lock()
		b.raised, err = b.raised.With(raised.All()...)
		b.mu.Unlock()
	}
	err = end(err)
	return err
}

// moveNotificationsToBlock adds the statement's notifications so far to its block, which must exist.
func (x *execution) moveNotificationsToBlock() error {
	return x.dispatchNotifications(nil, func(err error) error { return err })
}

// onlyNotifies reports whether the session's block has notifications but will leave no commit
// record on any shard.
func (s *session) onlyNotifies() bool {
	s.mu.Lock()
	b := s.block
	s.mu.Unlock()
	return b != nil && b.onlyNotifies()
}

func (b *block) onlyNotifies() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.raised.All()) > 0 && (b.txn == nil || !b.txn.Recorded())
}

// announceBlock announces the notifications of a block.
func (g *Gateway) announceBlock(b *block) (decide func(error)) {
	b.mu.Lock()
	raised := b.raised
	b.raised = nil
	b.mu.Unlock()
	return g.announceNotifications(raised)
}

// announceNotifications sends the frontends the notifications of a commit that is about to happen. The caller
// must call decide with the commit's error.
func (g *Gateway) announceNotifications(p *notify.Pending) (decide func(error)) {
	if len(p.All()) == 0 || g.deps.Notifier == nil {
		return func(error) {}
	}
	return g.deps.Notifier.Announce(p.All())
}
