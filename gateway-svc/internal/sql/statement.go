package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// parseStatement reads one statement.
func (p *parser) parseStatement() ast.Stmt {
	if !p.enterNesting() {
		p.leaveNesting()
		return nil
	}
	defer p.leaveNesting()
	at := p.currentOffset()
	switch p.k {
	case kwSelect, kwValues, kwTable, '(':
		return p.parseQuery()
	case kwWith:
		return p.withStatement()
	case kwInsert:
		return p.parseInsert(nil)
	case kwUpdate:
		return p.parseUpdate(nil)
	case kwDelete:
		return p.parseDelete(nil)
	case kwMerge:
		return p.parseMerge(nil)
	case kwTruncate:
		return p.parseTruncate()
	case kwCopy:
		return p.parseCopy()
	case kwCreate:
		return p.parseCreate()
	case kwAlter:
		return p.parseAlter()
	case kwDrop:
		return p.parseDrop()
	case kwComment:
		return p.parseComment()
	case kwRefresh:
		return p.parseRefresh()
	case kwBegin, kwStart, kwCommit, kwEnd, kwRollback, kwAbort, kwSavepoint, kwRelease:
		if p.isCommitOffsets() {
			return p.commitOffsets()
		}
		return p.parseTransaction()
	case kwPrepare:
		if p.peek(1) == kwTransaction {
			return p.parseTransaction()
		}
		return p.parsePrepare()
	case kwExecute:
		return p.parseExecute()
	case kwDeallocate:
		return p.parseDeallocate()
	case kwSet:
		return p.parseSet()
	case kwShow:
		return p.parseShow()
	case kwReset:
		return p.parseReset()
	case kwExplain:
		return p.parseExplain()
	case kwDeclare:
		return p.parseDeclare()
	case kwFetch, kwMove:
		return p.parseFetch()
	case kwClose:
		p.next()
		if p.accept(kwAll) {
			return &ast.CloseCursor{At: at, All: true}
		}
		return &ast.CloseCursor{At: at, Name: p.colID()}
	case kwVacuum, kwAnalyze, kwAnalyse:
		return p.parseVacuum()
	case kwDiscard:
		return p.parseDiscard()
	case kwListen, kwUnlisten, kwNotify:
		return p.parseNotify()
	case kwLock:
		return p.parseLock()
	case kwGrant, kwRevoke:
		return p.parseGrant()
	case kwDo:
		return p.parseDo()
	case kwCheckpoint:
		p.next()
		return &ast.Checkpoint{At: at}
	case kwCall:
		p.next()
		x := p.nameExpr()
		f, ok := x.(*ast.Func)
		if !ok {
			p.reportUnexpected()
		}
		return &ast.Call{At: at, Func: f}
	case kwReassign:
		return p.reassignOwned(at)
	case kwReindex:
		return p.parseReindex()
	case kwCluster, kwSecurity, kwImport, kwLoad:
		return p.skipUnsupported(at, joinUpper(p.consume()))
	}
	if s := p.nodeDBStatement(at); s != nil {
		return s
	}
	p.reportUnexpected()
	return nil
}

// nodeDBStatement reads a NodeDB-specific statement, whose first word never begins a PostgreSQL
// statement. It returns nil if there is none.
func (p *parser) nodeDBStatement(at ast.At) ast.Stmt {
	t := p.tok()
	if t.quoted || !p.k.isLabel() {
		return nil
	}
	second := ""
	if p.i+1 < len(p.toks) && p.peek(1).isLabel() {
		second = p.toks[p.i+1].str
	}
	switch t.str {
	case "upsert":
		if second == "into" {
			return p.parseInsert(nil)
		}
	case "backup", "restore":
		if second == "catalog" || second == "rows" {
			p.next()
			p.next()
			return &ast.Backup{At: at, Restore: t.str == "restore", Rows: second == "rows"}
		}
	case "audit":
		return p.parseAudit(at, second)
	case "check":
		if second == "catalog" {
			p.next()
			p.next()
			return &ast.CheckCatalog{At: at}
		}
	case "cancel":
		if second == "schema" && p.isWord(2, "job") {
			p.next()
			p.next()
			if p.next(); p.k != tInt {
				p.reportUnexpected()
			}
			return &ast.CancelSchemaJob{At: at, ID: uint64(p.signedInt())}
		}
	case "describe":
		if p.peek(1).isColID() {
			p.next()
			return &ast.Describe{At: at, Name: p.parseName()}
		}
	case "graph":
		switch second {
		case "insert", "delete":
			p.next()
			p.next()
			return p.skipUnsupported(at, "GRAPH "+joinUpper(second, p.tok().str))
		case "traverse", "neighbors", "path", "algo", "rag":
			return p.skipUnsupported(at, "GRAPH "+joinUpper(second))
		}
	case "match":
		if p.peek(1) == '(' {
			return p.skipUnsupported(at, "MATCH")
		}
	case "search":
		if p.peek(1).isColID() {
			return p.skipUnsupported(at, "SEARCH")
		}
	case "publish":
		if second == "to" {
			return p.parsePublish(at)
		}
	case "live":
		if second == "select" {
			return p.liveSelect(at)
		}
	case "deny", "allow":
		switch second {
		case "user", "address", "key":
			return p.parseDeny(at)
		}
	}
	return nil
}

// skipUnsupported skips the rest of the statement and returns it as an ast.Unsupported.
func (p *parser) skipUnsupported(at ast.At, name string) ast.Stmt {
	for p.k != ';' && p.k != tEOF {
		p.next()
	}
	return &ast.Unsupported{At: at, Name: name}
}

// unsupportedBody is like unsupported for a statement that may contain other statements between
// BEGIN and END.
func (p *parser) unsupportedBody(at ast.At, name string) ast.Stmt {
	open := 0
	for p.failed == nil {
		switch p.k {
		case kwBegin:
			if open > 0 || p.peek(1) == kwAtomic || strings.Contains(name, "TRIGGER") {
				open++
			}
		case kwCase:
			if open > 0 {
				open++
			}
		case kwEnd:
			if open > 0 {
				open--
			}
		case ';':
			if open == 0 {
				return &ast.Unsupported{At: at, Name: name}
			}
			p.lexMore()
		case tEOF:
			if open > 0 {
				p.reportUnexpected()
			}
			return &ast.Unsupported{At: at, Name: name}
		}
		p.next()
	}
	return &ast.Unsupported{At: at, Name: name}
}
