package session

import (
	"context"

	"nodedb.internal/services/dberr"
	"nodedb.internal/services/expr/json"
	"nodedb.internal/services/value"
)

// Refuse is Fail for protocols without Sync.
func (s *Session) Refuse() {
	s.Fail()
	s.errored = false
}

// Query runs a statement whose parameters are a JSON array; without any, a script.
func (s *Session) Query(ctx context.Context, sql, params string, out Output) error {
	if err := value.CheckText(sql); err != nil {
		return err
	}
	if params == "" || params == "null" || params == "[]" {
		return s.Script(ctx, sql, out)
	}
	if err := s.Parse(ctx, "", sql, nil); err != nil {
		return err
	}
	return s.QueryPrepared(ctx, "", params, out)
}

// QueryPrepared is Query for a prepared statement.
func (s *Session) QueryPrepared(ctx context.Context, name, params string, out Output) error {
	st, d, err := s.Statement(ctx, name)
	if err != nil {
		return err
	}
	if params == "" || params == "null" {
		params = "[]"
	}
	given, err := value.ParseJSON(params)
	if err != nil {
		return err
	}
	list, vals := value.JSONRoot(given), make([]value.Value, len(d.Params))
	if list.Kind() != value.NodeArray || list.Len() != len(vals) {
		return dberr.New(dberr.ProtocolViolation, "the statement takes an array of %d parameters", len(vals))
	}
	for i, t := range d.Params {
		if vals[i], err = json.FromNode(list.Elem(i), t.Bare(), s.Env()); err != nil {
			return err
		}
	}
	p, err := s.Bind("", st, d, vals, nil)
	if err != nil {
		return err
	}
	defer s.ClosePortal("")
	return s.Execute(ctx, p, 0, false, out)
}
