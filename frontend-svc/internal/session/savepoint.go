package session

import "nodedb.internal/services/sql/sqlword"

// savepoint records which portals ROLLBACK TO must close: those that were opened after it.
type savepoint struct {
	name   string
	opened uint64 // number of the last portal opened before it
}

// findSavepoint returns the index of the newest savepoint with the given name, or -1 if there is none.
func (s *Session) findSavepoint(name string) int {
	for i := len(s.savepoints) - 1; i >= 0; i-- {
		if s.savepoints[i].name == name {
			return i
		}
	}
	return -1
}

// closePortalsForRollbackTo closes the portals that were opened after the savepoint, if sql is a ROLLBACK TO. It is
// called before the statement runs, because the portals may be reading writes that it undoes.
func (s *Session) closePortalsForRollbackTo(sql string) {
	name, ok := rollbackTo(sql)
	if !ok {
		return
	}
	if i := s.findSavepoint(name); i >= 0 {
		for _, p := range s.portals {
			if p.number > s.savepoints[i].opened {
				s.dropPortal(p)
			}
		}
	}
}

// trackTransaction updates the savepoints and notes the end of the transaction, after sql has completed with
// the given command tag.
func (s *Session) trackTransaction(sql, tag string) {
	switch tag {
	case "SAVEPOINT":
		s.savepoints = append(s.savepoints, savepoint{sqlword.Last(sql), s.opened})
	case "RELEASE":
		if i := s.findSavepoint(sqlword.Last(sql)); i >= 0 {
			s.savepoints = s.savepoints[:i]
		}
	case "COMMIT":
		s.noteTransactionEnd(true)
	case "ROLLBACK":
		if name, ok := rollbackTo(sql); !ok {
			s.noteTransactionEnd(false)
		} else if i := s.findSavepoint(name); i >= 0 {
			s.savepoints = s.savepoints[:i+1]
		}
	}
}

// noteTransactionEnd records the end of a transaction. The WITH HOLD cursors that it declared stay open only if
// it committed. Those of earlier transactions always stay open.
func (s *Session) noteTransactionEnd(committed bool) {
	s.savepoints = s.savepoints[:0]
	for _, p := range s.portals {
		switch {
		case p.kept || p.cursor == nil || !p.cursor.Hold:
		case committed:
			p.kept = true
		default:
			s.dropPortal(p)
		}
	}
}

// rollbackTo returns the name of the savepoint if sql is a ROLLBACK TO.
func rollbackTo(sql string) (name string, ok bool) {
	w, rest := sqlword.Next(sql)
	if w != "rollback" {
		return "", false
	}
	if w, rest = sqlword.Next(rest); w == "work" || w == "transaction" {
		w, rest = sqlword.Next(rest)
	}
	if w != "to" {
		return "", false
	}
	return sqlword.Last(rest), true
}

// declaresBinary reports whether a DECLARE statement declares a BINARY cursor.
func declaresBinary(sql string) bool {
	_, sql = sqlword.Next(sql) // DECLARE
	_, sql = sqlword.Next(sql) // skip the name
	for {
		switch w, rest := sqlword.Next(sql); w {
		case "binary":
			return true
		case "", "cursor", "for":
			return false
		default:
			sql = rest
		}
	}
}
