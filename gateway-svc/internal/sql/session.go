package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// parseTransaction reads a transaction control statement, such as BEGIN or COMMIT.
func (p *parser) parseTransaction() ast.Stmt {
	s := &ast.Transaction{At: p.currentOffset()}
	k := p.k
	p.next()
	switch k {
	case kwBegin:
		p.skipWorkKeyword()
		s.Modes = p.txnModes(false)
	case kwStart:
		s.Start = true
		p.expect(kwTransaction)
		s.Modes = p.txnModes(false)
	case kwCommit, kwEnd, kwRollback, kwAbort:
		s.Kind = ast.Commit
		if k == kwRollback || k == kwAbort {
			s.Kind = ast.Rollback
		}
		if (k == kwCommit || k == kwRollback) && p.accept(kwPrepared) {
			if s.Kind = ast.CommitPrepared; k == kwRollback {
				s.Kind = ast.RollbackPrepared
			}
			s.Name = p.parseString()
			return s
		}
		p.skipWorkKeyword()
		switch {
		case k == kwRollback && p.accept(kwTo):
			s.Kind = ast.RollbackTo
			if k := p.peek(1); k != tEOF && k != ';' {
				p.accept(kwSavepoint)
			}
			s.Name = p.colID()
		case p.accept(kwAnd):
			no := p.accept(kwNo)
			p.expect(kwChain)
			s.Chain = !no
		}
	case kwSavepoint:
		s.Kind = ast.Savepoint
		s.Name = p.colID()
	case kwRelease:
		s.Kind = ast.Release
		p.accept(kwSavepoint)
		s.Name = p.colID()
	case kwPrepare:
		s.Kind = ast.PrepareTransaction
		p.next()
		s.Name = p.parseString()
	}
	return s
}

// skipWorkKeyword reads an optional WORK or TRANSACTION.
func (p *parser) skipWorkKeyword() {
	if !p.accept(kwWork) {
		p.accept(kwTransaction)
	}
}

// txnModes reads transaction modes. If need is set, at least one is required.
func (p *parser) txnModes(need bool) ast.TxnModes {
	var m ast.TxnModes
	for n := 0; p.failed == nil; n++ {
		comma := n > 0 && p.accept(',')
		switch {
		case p.k == kwIsolation:
			p.next()
			p.expect(kwLevel)
			switch {
			case p.accept(kwSerializable):
				m.Isolation = ast.Serializable
			case p.accept(kwRepeatable):
				p.expect(kwRead)
				m.Isolation = ast.RepeatableRead
			default:
				p.expect(kwRead)
				if m.Isolation = ast.ReadCommitted; !p.accept(kwCommitted) {
					p.expect(kwUncommitted)
					m.Isolation = ast.ReadUncommitted
				}
			}
		case p.k == kwRead:
			p.next()
			if m.ReadOnly = ast.Yes; !p.accept(kwOnly) {
				p.expect(kwWrite)
				m.ReadOnly = ast.No
			}
		case p.k == kwDeferrable:
			p.next()
			m.Deferrable = ast.Yes
		case p.k == kwNot:
			p.next()
			p.expect(kwDeferrable)
			m.Deferrable = ast.No
		case p.k == kwAs && p.peek(1) == kwOf:
			p.next()
			m.AsOf = p.asOf()
		default:
			if comma || need && n == 0 {
				p.reportUnexpected()
			}
			return m
		}
	}
	return m
}

// parseSet reads SET.
func (p *parser) parseSet() ast.Stmt {
	at := p.currentOffset()
	p.next()
	if p.k == kwConstraints && (p.peek(1) == kwAll || p.peek(1).isColID()) {
		p.next()
		s := &ast.SetConstraints{At: at}
		if !p.accept(kwAll) {
			s.Names = p.parseNames()
		}
		if s.Deferred = p.accept(kwDeferred); !s.Deferred {
			p.expect(kwImmediate)
		}
		return s
	}
	scope := ast.SetSession
	switch {
	case p.k == kwLocal && p.peek(1) != tEOF && p.peek(1) != '=' && p.peek(1) != kwTo && p.peek(1) != '.':
		p.next()
		scope = ast.SetLocal
	case p.k == kwSession:
		switch p.peek(1) {
		case kwCharacteristics:
			p.next()
			p.next()
			p.expect(kwAs)
			p.expect(kwTransaction)
			return &ast.SetTransaction{At: at, Session: true, Modes: p.txnModes(true)}
		case '=', kwTo, '.', kwAuthorization, tEOF:
		default:
			p.next()
		}
	}
	if p.k == kwTransaction && p.peek(1) != '=' && p.peek(1) != kwTo && p.peek(1) != '.' {
		p.next()
		if p.accept(kwSnapshot) {
			return &ast.SetTransaction{At: at, Snapshot: p.parseString()}
		}
		return &ast.SetTransaction{At: at, Modes: p.txnModes(true)}
	}
	s := p.setVar()
	s.At, s.Scope = at, scope
	return s
}

// setVar reads what follows SET [SESSION|LOCAL].
func (p *parser) setVar() *ast.SetVar {
	s := &ast.SetVar{At: p.currentOffset()}
	switch next := p.peek(1); {
	case p.k == kwTime && next == kwZone:
		p.next()
		p.next()
		s.Name = "timezone"
		p.zoneValue(s)
		return s
	case p.k == kwCatalog && next == tString:
		p.next()
		p.errorAt(p.currentOffset(), dberr.FeatureNotSupported, "current database cannot be changed")
		return s
	case p.k == kwSchema && next == tString:
		p.next()
		s.Name = "search_path"
		s.Args = []ast.Expr{p.stringLiteral()}
		return s
	case p.k == kwNames && next != '=' && next != kwTo && next != '.':
		p.next()
		s.Name = "client_encoding"
		if p.k == tString {
			s.Args = []ast.Expr{p.stringLiteral()}
		} else {
			p.accept(kwDefault)
			s.Default = true
		}
		return s
	case p.k == kwRole && next != '=' && next != kwTo && next != '.':
		p.next()
		s.Name = "role"
		s.Args = []ast.Expr{p.roleOrString()}
		return s
	case p.k == kwSession && next == kwAuthorization:
		p.next()
		p.next()
		s.Name = "session_authorization"
		if s.Default = p.accept(kwDefault); !s.Default {
			s.Args = []ast.Expr{p.roleOrString()}
		}
		return s
	case p.k == kwXml && next == kwOption:
		p.next()
		p.next()
		s.Name = "xmloption"
		if p.k != kwDocument && p.k != kwContent {
			p.reportUnexpected()
		}
		s.Args = []ast.Expr{p.wordOrString()}
		return s
	}
	s.Name = p.varName()
	if p.k == kwFrom {
		p.next()
		p.expect(kwCurrent)
		s.FromNow = true
		return s
	}
	if !p.accept('=') {
		p.expect(kwTo)
	}
	if s.Default = p.accept(kwDefault); s.Default {
		return s
	}
	for {
		s.Args = append(s.Args, p.optionValue())
		if !p.accept(',') {
			return s
		}
	}
}

// varName reads a parameter's name.
func (p *parser) varName() string {
	name := p.colID()
	for p.accept('.') {
		name += "." + p.colID()
	}
	return strings.ToLower(name)
}

// roleOrString reads a non-reserved word or a string (NonReservedWord_or_Sconst in PostgreSQL's
// grammar).
func (p *parser) roleOrString() ast.Expr {
	if p.k == tString {
		return p.stringLiteral()
	}
	return &ast.Literal{At: p.currentOffset(), Kind: ast.StringLiteral, Word: true, Text: p.nonReserved()}
}

// zoneValue reads SET TIME ZONE's value.
func (p *parser) zoneValue(s *ast.SetVar) {
	at := p.currentOffset()
	switch {
	case p.k == tString:
		s.Args = []ast.Expr{p.stringLiteral()}
	case p.k == tIdent:
		s.Args = []ast.Expr{&ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: p.consume()}}
	case p.k == tInt, p.k == tNumeric, p.k == '+', p.k == '-':
		s.Args = []ast.Expr{p.numericOnly()}
	case p.k == kwDefault, p.k == kwLocal:
		p.next()
		s.Default = true
	case p.k == kwInterval:
		t := pgCatalogTypeName("interval")
		t.At = at
		p.next()
		if p.k == '(' {
			p.intervalPrecision(t)
		}
		x := &ast.Cast{At: at, X: p.stringLiteral(), Type: t, Style: ast.CastPrefix}
		if len(t.Mods) == 0 {
			p.intervalFields(t)
			if t.Interval&^(ast.IntervalHour|ast.IntervalMinute) != 0 {
				p.errorAt(at, dberr.SyntaxError, "time zone interval must be HOUR or HOUR TO MINUTE")
			}
		}
		s.Args = []ast.Expr{x}
	default:
		p.reportUnexpected()
	}
}

// parameterName reads the name of a parameter in SHOW and RESET.
func (p *parser) parameterName() string {
	switch {
	case p.accept2(kwTime, kwZone):
		return "timezone"
	case p.k == kwTransaction && p.peek(1) == kwIsolation:
		p.next()
		p.next()
		p.expect(kwLevel)
		return "transaction_isolation"
	case p.accept2(kwSession, kwAuthorization):
		return "session_authorization"
	}
	return p.varName()
}

// showObjectTypes maps the words after SHOW that list objects, instead of naming a parameter, to their
// upper-case form.
var showObjectTypes = map[string]string{
	"collections": "COLLECTIONS", "indexes": "INDEXES", "tables": "TABLES", "users": "USERS", "roles": "ROLES",
	"grants": "GRANTS", "shards": "SHARDS", "nodes": "NODES", "schemas": "SCHEMAS", "columns": "COLUMNS",
	"denied": "DENIED", "topics": "TOPICS", "databases": "DATABASES",
}

// parseShow reads SHOW.
func (p *parser) parseShow() ast.Stmt {
	at := p.currentOffset()
	p.next()
	if p.accept(kwAll) {
		return &ast.Show{At: at, All: true}
	}
	if p.k == kwSchema && p.isWord(1, "jobs") {
		p.next()
		p.next()
		return &ast.ShowSchemaJobs{At: at}
	}
	if s := p.showSchedules(at); s != nil {
		return s
	}
	if s := p.showReactions(); s != nil {
		return s
	}
	if p.isWord(0, "retention") && p.isWord(1, "policies") {
		p.next()
		p.next()
		return selectSystemView("nodedb_retention_policies")
	}
	if s := p.showAudit(at); s != nil {
		return s
	}
	t := p.tok()
	what, ok := showObjectTypes[t.str]
	switch {
	case ok && !t.quoted && p.k.isLabel() && p.peek(1) != '.':
		p.next()
		s := &ast.ShowObjects{At: at, What: what}
		if p.accept(kwFrom) || p.accept(kwOn) || p.accept(kwIn) {
			n := p.parseName()
			s.On = &n
		} else if p.accept(kwFor) {
			s.For = p.parseRole()
		}
		return s
	case p.isWord(0, "api") && p.isWord(1, "keys"), p.isWord(0, "login") && p.isWord(1, "rules"),
		p.isWord(0, "change") && p.isWord(1, "streams"):
		return &ast.ShowObjects{At: at, What: joinUpper(p.consume(), p.consume())}
	case p.isWord(0, "consumer") && p.peek(1) == kwGroups:
		s := &ast.ShowObjects{At: at, What: joinUpper(p.consume(), p.consume())}
		if p.accept(kwOn) {
			s.On = new(p.parseName())
		}
		return s
	}
	return &ast.Show{At: at, Name: p.parameterName()}
}

// parseReset reads RESET.
func (p *parser) parseReset() ast.Stmt {
	s := &ast.Reset{At: p.currentOffset()}
	p.next()
	if s.All = p.accept(kwAll); !s.All {
		s.Name = p.parameterName()
	}
	return s
}

// parseExplain reads EXPLAIN.
func (p *parser) parseExplain() ast.Stmt {
	s := &ast.Explain{At: p.currentOffset()}
	p.next()
	flag := func() {
		o := ast.Option{At: p.currentOffset(), Name: "analyze"}
		if p.k == kwVerbose {
			o.Name = "verbose"
		}
		p.next()
		s.Options = append(s.Options, o)
	}
	switch {
	case p.k == '(' && p.peek(1) != kwSelect && p.peek(1) != kwWith && p.peek(1) != '(' && p.peek(1) != kwTable &&
		!(p.peek(1) == kwValues && p.peek(2) == '('):
		s.Options = p.utilityOptions()
	case p.k == kwAnalyze, p.k == kwAnalyse:
		flag()
		if p.k == kwVerbose {
			flag()
		}
	case p.k == kwVerbose:
		flag()
	}
	switch p.k {
	case kwSelect, kwValues, kwTable, '(', kwWith, kwInsert, kwUpdate, kwDelete, kwMerge, kwDeclare, kwCreate,
		kwRefresh, kwExecute:
		s.Stmt = p.parseStatement()
	default:
		if s.Stmt = p.nodeDBStatement(p.currentOffset()); s.Stmt == nil {
			p.reportUnexpected()
		}
	}
	return s
}

// parsePrepare reads PREPARE.
func (p *parser) parsePrepare() ast.Stmt {
	s := &ast.Prepare{At: p.currentOffset()}
	p.next()
	s.Name = p.colID()
	if p.accept('(') {
		s.Types = p.typeNames()
		p.expect(')')
	}
	p.expect(kwAs)
	s.Start = int(p.currentOffset())
	s.Stmt = p.parsePreparable()
	s.End = p.prevEnd()
	return s
}

// parseExecute reads EXECUTE.
func (p *parser) parseExecute() ast.Stmt {
	s := &ast.Execute{At: p.currentOffset()}
	p.next()
	s.Name = p.colID()
	if p.accept('(') {
		s.Args = p.parseExprs()
		p.expect(')')
	}
	return s
}

// parseDeallocate reads DEALLOCATE.
func (p *parser) parseDeallocate() ast.Stmt {
	s := &ast.Deallocate{At: p.currentOffset()}
	p.next()
	if p.k == kwPrepare && p.peek(1) != tEOF && p.peek(1) != ';' {
		p.next()
	}
	if s.All = p.accept(kwAll); !s.All {
		s.Name = p.colID()
	}
	return s
}

// parseDeclare reads DECLARE.
func (p *parser) parseDeclare() ast.Stmt {
	s := &ast.DeclareCursor{At: p.currentOffset()}
	p.next()
	s.Name = p.colID()
	for more := true; more; {
		switch p.k {
		case kwBinary:
			s.Binary = true
			p.next()
		case kwInsensitive:
			s.Insensitive = true
			p.next()
		case kwAsensitive:
			p.next()
		case kwScroll:
			s.Scroll = ast.Yes
			p.next()
		case kwNo:
			p.next()
			p.expect(kwScroll)
			s.Scroll = ast.No
		default:
			more = false
		}
	}
	p.expect(kwCursor)
	switch p.k {
	case kwWith:
		p.next()
		p.expect(kwHold)
		s.Hold = true
	case kwWithout:
		p.next()
		p.expect(kwHold)
	}
	p.expect(kwFor)
	s.Start = int(p.currentOffset())
	s.Query = p.parseQuery()
	s.End = p.prevEnd()
	return s
}

// parseFetch reads FETCH or MOVE.
func (p *parser) parseFetch() ast.Stmt {
	s := &ast.Fetch{At: p.currentOffset(), Move: p.k == kwMove, Count: 1}
	p.next()
	count := func() {
		switch p.k {
		case kwAll:
			p.next()
			s.Count = ast.FetchAll
		case tInt, '+', '-':
			s.Count = p.signedInt()
		}
	}
	if k := p.peek(1); p.k.isColID() && (k == tEOF || k == ';') {
		s.Cursor = p.colID() // even if its name is a keyword such as NEXT
		return s
	}
	switch p.k {
	case kwNext:
		p.next()
	case kwPrior:
		p.next()
		s.Direction = ast.FetchBackward
	case kwFirst:
		p.next()
		s.Direction = ast.FetchAbsolute
	case kwLast:
		p.next()
		s.Direction, s.Count = ast.FetchAbsolute, -1
	case kwAbsolute:
		p.next()
		s.Direction, s.Count = ast.FetchAbsolute, p.signedInt()
	case kwRelative:
		p.next()
		s.Direction, s.Count = ast.FetchRelative, p.signedInt()
	case kwForward:
		p.next()
		count()
	case kwBackward:
		p.next()
		s.Direction = ast.FetchBackward
		count()
	default:
		count()
	}
	if !p.accept(kwFrom) {
		p.accept(kwIn)
	}
	s.Cursor = p.colID()
	return s
}

// parseVacuum reads VACUUM and ANALYZE.
func (p *parser) parseVacuum() ast.Stmt {
	at, analyze := p.currentOffset(), p.k != kwVacuum
	p.next()
	var options []ast.Option
	if p.k == '(' {
		options = p.utilityOptions()
	} else {
		for _, k := range []kind{kwFull, kwFreeze, kwVerbose, kwAnalyze, kwAnalyse} {
			if p.k == k && (k == kwVerbose || !analyze) {
				name := p.tok().str
				if k == kwAnalyse {
					name = "analyze"
				}
				options = append(options, ast.Option{At: p.currentOffset(), Name: name})
				p.next()
			}
		}
	}
	var tables []ast.VacuumTable
	for p.k.isColID() {
		t := ast.VacuumTable{Name: p.parseName()}
		t.Columns = p.optColumnList()
		tables = append(tables, t)
		if !p.accept(',') {
			break
		}
		if !p.k.isColID() {
			p.reportUnexpected()
		}
	}
	if analyze {
		return &ast.Analyze{At: at, Options: options, Tables: tables}
	}
	return &ast.Vacuum{At: at, Options: options, Tables: tables}
}

// parseDiscard reads DISCARD.
func (p *parser) parseDiscard() ast.Stmt {
	s := &ast.Discard{At: p.currentOffset()}
	p.next()
	switch p.k {
	case kwAll, kwPlans, kwSequences, kwTemp, kwTemporary:
		s.What = joinUpper(p.consume())
		if s.What == "TEMPORARY" {
			s.What = "TEMP"
		}
	default:
		p.reportUnexpected()
	}
	return s
}

// parseNotify reads LISTEN, UNLISTEN and NOTIFY.
func (p *parser) parseNotify() ast.Stmt {
	at, k := p.currentOffset(), p.k
	p.next()
	switch {
	case k == kwListen:
		return &ast.Listen{At: at, Channel: p.colID()}
	case k == kwUnlisten && p.accept('*'):
		return &ast.Unlisten{At: at, All: true}
	case k == kwUnlisten:
		return &ast.Unlisten{At: at, Channel: p.colID()}
	}
	n := &ast.Notify{At: at, Channel: p.colID()}
	if p.accept(',') {
		n.Payload = p.parseString()
	}
	return n
}

// parseLock reads LOCK.
func (p *parser) parseLock() ast.Stmt {
	s := &ast.LockTable{At: p.currentOffset(), Mode: "ACCESS EXCLUSIVE"}
	p.next()
	p.accept(kwTable)
	s.Tables = p.parseRelations()
	if p.accept(kwIn) {
		var words []string
		for p.k != kwMode && p.failed == nil {
			switch p.k {
			case kwAccess, kwRow, kwShare, kwUpdate, kwExclusive:
				words = append(words, p.consume())
			default:
				p.reportUnexpected()
			}
		}
		s.Mode = joinUpper(words...)
		switch s.Mode {
		case "ACCESS SHARE", "ROW SHARE", "ROW EXCLUSIVE", "SHARE UPDATE EXCLUSIVE", "SHARE", "SHARE ROW EXCLUSIVE",
			"EXCLUSIVE", "ACCESS EXCLUSIVE":
		default:
			p.reportUnexpected()
		}
		p.next()
	}
	s.NoWait = p.accept(kwNowait)
	return s
}

// parseDo reads DO.
func (p *parser) parseDo() ast.Stmt {
	s := &ast.Do{At: p.currentOffset(), Language: "plpgsql"}
	p.next()
	for first := true; first || p.k == tString || p.k == kwLanguage; first = false {
		if p.accept(kwLanguage) {
			if p.k == tString {
				s.Language = p.consume()
			} else {
				s.Language = p.nonReserved()
			}
			continue
		}
		s.Code = p.parseString()
	}
	return s
}
