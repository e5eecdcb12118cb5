package sql

// Audit is AUDIT ALL, WRITES or NONE, of one table or of all; or AUDIT KEEP.
type Audit struct {
	At
	Level string // all, writes, none; empty for KEEP
	Table *Name
	Keep  int64
}

// ShowAudit is SHOW AUDIT LOG, or SHOW AUDIT CHAIN. Limit is negative if there is none.
type ShowAudit struct {
	At
	Chain bool
	Limit int64
}

// CheckCatalog is CHECK CATALOG.
type CheckCatalog struct{ At }

// ShowQuarantine is SHOW QUARANTINE.
type ShowQuarantine struct{ At }

func (*Audit) stmt()          {}
func (*ShowAudit) stmt()      {}
func (*CheckCatalog) stmt()   {}
func (*ShowQuarantine) stmt() {}

// audit reads AUDIT, whose next word is second.
func (p *parser) audit(at At, second string) Stmt {
	s := &Audit{At: at}
	p.next()
	switch second {
	case "keep":
		p.next()
		s.Keep = p.signedInt()
	case "all", "writes", "none":
		p.next()
		if s.Level = second; p.accept(kwOn) {
			p.accept(kwTable)
			s.Table = new(p.name())
		}
	default:
		p.unexpected()
	}
	return s
}

// showAudit reads what follows SHOW; nil if that is not about the audit log or the quarantine.
func (p *parser) showAudit(at At) Stmt {
	switch {
	case p.isWord(0, "quarantine") && p.peek(1) != '.':
		p.next()
		return &ShowQuarantine{at}
	case !p.isWord(0, "audit") || !p.isWord(1, "log") && p.peek(1) != kwChain:
		return nil
	}
	p.next()
	s := &ShowAudit{At: at, Chain: p.k == kwChain, Limit: -1}
	if p.next(); !s.Chain && p.accept(kwLimit) {
		if p.k != tInt {
			p.unexpected()
		}
		s.Limit = p.signedInt()
	}
	return s
}
