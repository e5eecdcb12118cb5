package sql

import (
	"strings"

	"nodedb.internal/gateway-svc/internal/sql/ast"
)

// statement reads one statement.
func (p *parser) statement() ast.Stmt {
	if !p.enter() {
		p.leave()
		return nil
	}
	defer p.leave()
	at := p.here()
	switch p.k {
	case kwSelect, kwValues, kwTable, '(':
		return p.query()
	case kwWith:
		return p.withStatement()
	case kwInsert:
		return p.insert(nil)
	case kwUpdate:
		return p.update(nil)
	case kwDelete:
		return p.delete(nil)
	case kwMerge:
		return p.merge(nil)
	case kwTruncate:
		return p.truncate()
	case kwCopy:
		return p.copy()
	case kwCreate:
		return p.create()
	case kwAlter:
		return p.alter()
	case kwDrop:
		return p.drop()
	case kwComment:
		return p.comment()
	case kwRefresh:
		return p.refresh()
	case kwBegin, kwStart, kwCommit, kwEnd, kwRollback, kwAbort, kwSavepoint, kwRelease:
		return p.transaction()
	case kwPrepare:
		if p.peek(1) == kwTransaction {
			return p.transaction()
		}
		return p.prepare()
	case kwExecute:
		return p.execute()
	case kwDeallocate:
		return p.deallocate()
	case kwSet:
		return p.set()
	case kwShow:
		return p.show()
	case kwReset:
		return p.reset()
	case kwExplain:
		return p.explain()
	case kwDeclare:
		return p.declare()
	case kwFetch, kwMove:
		return p.fetch()
	case kwClose:
		p.next()
		if p.accept(kwAll) {
			return &ast.CloseCursor{At: at, All: true}
		}
		return &ast.CloseCursor{At: at, Name: p.colID()}
	case kwVacuum, kwAnalyze, kwAnalyse:
		return p.vacuum()
	case kwDiscard:
		return p.discard()
	case kwListen, kwUnlisten, kwNotify:
		return p.notify()
	case kwLock:
		return p.lock()
	case kwGrant, kwRevoke:
		return p.grant()
	case kwDo:
		return p.do()
	case kwCheckpoint:
		p.next()
		return &ast.Checkpoint{At: at}
	case kwCall:
		p.next()
		x := p.nameExpr()
		f, ok := x.(*ast.Func)
		if !ok {
			p.unexpected()
		}
		return &ast.Call{At: at, Func: f}
	case kwReassign:
		return p.reassignOwned(at)
	case kwCluster, kwReindex, kwSecurity, kwImport, kwLoad:
		return p.unsupported(at, upper(p.consume()))
	}
	if s := p.nodeDBStatement(at); s != nil {
		return s
	}
	p.unexpected()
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
			return p.insert(nil)
		}
	case "backup", "restore":
		if second == "catalog" || second == "rows" {
			p.next()
			p.next()
			return &ast.Backup{At: at, Restore: t.str == "restore", Rows: second == "rows"}
		}
	case "audit":
		return p.audit(at, second)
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
				p.unexpected()
			}
			return &ast.CancelSchemaJob{At: at, ID: uint64(p.signedInt())}
		}
	case "describe":
		if p.peek(1).isColID() {
			p.next()
			return &ast.Describe{At: at, Name: p.name()}
		}
	case "graph":
		switch second {
		case "insert", "delete":
			p.next()
			p.next()
			return p.unsupported(at, "GRAPH "+upper(second, p.tok().str))
		case "traverse", "neighbors", "path", "algo", "rag":
			return p.unsupported(at, "GRAPH "+upper(second))
		}
	case "match":
		if p.peek(1) == '(' {
			return p.unsupported(at, "MATCH")
		}
	case "search":
		if p.peek(1).isColID() {
			return p.unsupported(at, "SEARCH")
		}
	case "publish":
		if second == "to" {
			return p.unsupported(at, "PUBLISH")
		}
	case "live":
		if second == "select" {
			return p.unsupported(at, "LIVE SELECT")
		}
	case "deny", "allow":
		switch second {
		case "user", "address", "key":
			return p.deny(at)
		}
	}
	return nil
}

// unsupported skips the rest of the statement and returns it as an ast.Unsupported.
func (p *parser) unsupported(at ast.At, name string) ast.Stmt {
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
			if open > 0 || p.peek(1) == kwAtomic || strings.Contains(name, "TRIGGER") || strings.Contains(name, "SCHEDULE") {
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
				p.unexpected()
			}
			return &ast.Unsupported{At: at, Name: name}
		}
		p.next()
	}
	return &ast.Unsupported{At: at, Name: name}
}
