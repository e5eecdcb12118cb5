package session

import (
	"context"

	"nodedb.internal/frontend-svc/internal/subscription"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/sqlword"
	"nodedb.internal/services/sql/value"
)

// OpenReader returns a reader with the session's current role and settings. The session must not run
// statements until the caller has closed the reader.
func (s *Session) OpenReader(source subscription.Source) (*subscription.Reader, error) {
	switch {
	case s.limits.Subscriptions == nil:
		return nil, dberr.New(dberr.FeatureNotSupported, "subscriptions are not supported on this port")
	case s.status != rpcclient.Idle:
		return nil, dberr.New(dberr.ActiveTransaction, "a subscription cannot start inside a transaction block").
			WithHint("Send it as a statement of its own, in autocommit mode.")
	}
	checkAccess := func() error {
		s.backend.checkAccess()
		return s.Ended()
	}
	return s.limits.Subscriptions.Open(subscription.Client{
		Gateway: s.backend.gw, Session: *s.info, Env: s.Env(), StatementTimeout: s.settings.statementTimeout, CheckAccess: checkAccess,
	}, source)
}

// Subscribe starts a subscription and returns its number. It runs beside the session's statements until it
// fails, or until Unsubscribe or Close.
func (s *Session) Subscribe(ctx context.Context, source subscription.Source, mode subscription.Mode) (int, error) {
	if s.backend.client.Wake == nil {
		return 0, dberr.New(dberr.FeatureNotSupported, "LIVE SELECT is not supported over this protocol").
			WithHint("Use the PostgreSQL protocol, the native protocol or a WebSocket.")
	}
	r, err := s.OpenReader(source)
	if err != nil {
		return 0, err
	}
	if s.subscriptions == nil {
		s.subscriptions = subscription.NewSet(s.backend.client.Wake)
	}
	return s.subscriptions.Add(ctx, r, mode)
}

// Subscribed reports whether the session has a subscription.
func (s *Session) Subscribed() bool { return s.subscriptions.Len() > 0 }

// DeliverEvents passes the pending messages of all subscriptions to send. Like Notifications, it does
// nothing inside a transaction block. The listener must close the session after an error from send.
func (s *Session) DeliverEvents(send func(*subscription.Delivery) error) error {
	if !s.Subscribed() || s.status != rpcclient.Idle {
		return nil
	}
	return s.subscriptions.Deliver(send)
}

// Ack acknowledges the last batch of a subscription.
func (s *Session) Ack(ctx context.Context, id int) error {
	if s.status != rpcclient.Idle {
		return dberr.New(dberr.ActiveTransaction, "a batch cannot be acknowledged inside a transaction block").
			WithHint("To commit offsets together with other changes, read the consumer group with SQL and use COMMIT OFFSETS.")
	}
	return s.subscriptions.Ack(ctx, id)
}

// Unsubscribe ends a subscription. It is not an error if there is none with that number.
func (s *Session) Unsubscribe(id int) {
	if s.Subscribed() {
		s.subscriptions.Remove(id)
	}
}

// liveSelectColumns describes the result of LIVE SELECT when it is sent as an ordinary statement.
var liveSelectColumns = []rpcclient.Column{{Name: "channel", Type: value.Of(value.Text)}}

// runLiveSelect starts a subscription that delivers notifications, and returns their channel as a row.
func (s *Session) runLiveSelect(ctx context.Context, req *rpcclient.GatewayRequest, out Output) (*rpcclient.Result, error) {
	live := &subscription.Statement{SQL: req.SQL, ParamTypes: req.ParamTypes, Params: req.Params, Arguments: req.Arguments}
	id, err := s.Subscribe(ctx, subscription.Source{Live: live}, subscription.Notifying)
	if err != nil {
		return nil, err
	}
	row := value.NewBatch([]value.Type{liveSelectColumns[0].Type}, 1)
	row.Cols[0].Append(value.NewString(value.Text, subscription.Channel(id)))
	row.N = 1
	if err = out.Columns(liveSelectColumns); err == nil {
		err = out.Rows(row, 0, 1)
	}
	if err != nil {
		s.Unsubscribe(id)
		return nil, err
	}
	return &rpcclient.Result{Tag: "SELECT 1"}, nil
}

// endUnwantedSubscriptions ends the subscriptions that a completed statement has asked to end.
func (s *Session) endUnwantedSubscriptions(sql, tag string) {
	switch {
	case !s.Subscribed():
	case tag == "UNLISTEN":
		s.subscriptions.Unlisten(sqlword.Last(sql))
	case tag == "DISCARD ALL":
		s.subscriptions.Clear()
	}
}
