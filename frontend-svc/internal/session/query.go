package session

import (
	"context"

	"nodedb.internal/services/sql/value"
)

// Refuse is Fail for protocols that have no Sync message.
func (s *Session) Refuse() {
	s.Fail()
	s.errored = false
}

// Query runs a statement whose parameters are given as a JSON array. Without parameters, sql may
// contain several statements.
func (s *Session) Query(ctx context.Context, sql, params string, out Output) error {
	if err := value.CheckText(sql); err != nil {
		return err
	}
	return s.runScript(ctx, sql, nil, normalizeParams(params), out)
}

// QueryPrepared is like Query, but executes a prepared statement.
func (s *Session) QueryPrepared(ctx context.Context, name, params string, out Output) error {
	p, err := s.preparedForExecute(name)
	if err != nil {
		return err
	}
	return s.runScript(ctx, p.SQL, p.ParamTypes, normalizeParams(params), out)
}

func normalizeParams(params string) string {
	if params == "null" || params == "[]" {
		return ""
	}
	return params
}
