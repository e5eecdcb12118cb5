package session

import "nodedb.internal/services/sql/sqlword"

// savepoint is where ROLLBACK TO leads: the portals that were opened later end.
type savepoint struct {
	name   string
	opened uint64 // the last portal before it
}

// saved returns the number of the newest savepoint of that name, -1 if there is none.
func (s *Session) saved(name string) int {
	for i := len(s.savepoints) - 1; i >= 0; i-- {
		if s.savepoints[i].name == name {
			return i
		}
	}
	return -1
}

// goBack closes the portals that sql ends if it is a ROLLBACK TO: before it runs,
// since they may be reading what it takes back.
func (s *Session) goBack(sql string) {
	name, ok := rollbackTo(sql)
	if !ok {
		return
	}
	if i := s.saved(name); i >= 0 {
		for _, p := range s.portals {
			if p.number > s.savepoints[i].opened {
				s.dropPortal(p)
			}
		}
	}
}

// follow keeps up with the savepoints and the end of the transaction: sql has
// completed with tag.
func (s *Session) follow(sql, tag string) {
	switch tag {
	case "SAVEPOINT":
		s.savepoints = append(s.savepoints, savepoint{sqlword.Last(sql), s.opened})
	case "RELEASE":
		if i := s.saved(sqlword.Last(sql)); i >= 0 {
			s.savepoints = s.savepoints[:i]
		}
	case "COMMIT":
		s.ended(true)
	case "ROLLBACK":
		if name, ok := rollbackTo(sql); !ok {
			s.ended(false)
		} else if i := s.saved(name); i >= 0 {
			s.savepoints = s.savepoints[:i+1]
		}
	}
}

// ended notes the end of a transaction. Its cursors WITH HOLD stay if it was
// committed; those of earlier ones do in any case.
func (s *Session) ended(committed bool) {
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

// rollbackTo returns the savepoint that a statement goes back to, if it does.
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

// declaresBinary tells whether a DECLARE is that of a BINARY cursor.
func declaresBinary(sql string) bool {
	_, sql = sqlword.Next(sql) // DECLARE
	_, sql = sqlword.Next(sql) // the name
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
