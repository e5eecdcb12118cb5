package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// isConsumerGroup reports whether the words CONSUMER GROUP start at the nth token after the current one.
// In GROUP BY, the first word is an alias.
func (p *parser) isConsumerGroup(n int) bool {
	return p.isWord(n, "consumer") && p.peek(n+1) == kwGroup && p.peek(n+2) != kwBy
}

// acceptConsumerGroup consumes the words CONSUMER GROUP if they come next.
func (p *parser) acceptConsumerGroup() bool {
	return p.isConsumerGroup(0) && p.acceptWord("consumer") && p.accept(kwGroup)
}

// groupName reads name ON source.
func (p *parser) groupName() ast.GroupName {
	name := p.colID()
	p.expect(kwOn)
	return ast.GroupName{Name: name, Source: p.parseName()}
}

// createGroup reads what follows CREATE CONSUMER GROUP.
func (p *parser) createGroup(at ast.At) ast.Stmt {
	s := &ast.CreateGroup{At: at, IfNotExists: p.ifNotExists()}
	if s.Group = p.groupName(); p.accept(kwWith) {
		s.Options = p.relOptions()
	}
	return s
}

// alterGroup reads what follows ALTER CONSUMER GROUP.
func (p *parser) alterGroup(at ast.At) ast.Stmt {
	s := &ast.AlterGroup{At: at, Group: p.groupName()}
	switch {
	case p.accept2(kwOwner, kwTo):
		s.Owner = p.parseRole()
	case p.acceptWord("pause"):
		s.Pause = true
	case p.acceptWord("resume"):
		s.Resume = true
	case p.accept(kwSet):
		s.Options = p.relOptions()
	default:
		p.expect(kwReset)
		switch {
		case !p.accept(kwTo), p.acceptWord("earliest"):
			s.Reset = "earliest"
		case p.acceptWord("latest"):
			s.Reset = "latest"
		case p.accept(kwSnapshot):
			s.Reset = "snapshot"
		default:
			s.Reset, s.Position = "positions", p.parseString()
		}
	}
	return s
}

// dropGroup reads what follows DROP CONSUMER GROUP.
func (p *parser) dropGroup(at ast.At) ast.Stmt {
	s := &ast.DropGroup{At: at, IfExists: p.ifExists()}
	s.Group = p.groupName()
	p.parseCascade() // Nothing depends on a group.
	return s
}

// isCommitOffsets reports whether COMMIT OFFSET or COMMIT OFFSETS comes next.
func (p *parser) isCommitOffsets() bool {
	return p.k == kwCommit && (p.peek(1) == kwOffset || p.isWord(1, "offsets"))
}

// commitOffsets reads COMMIT OFFSET and COMMIT OFFSETS.
func (p *parser) commitOffsets() ast.Stmt {
	s := &ast.CommitOffsets{At: p.currentOffset()}
	if p.next(); !p.acceptWord("offsets") {
		p.expect(kwOffset)
		p.expect(kwPartition)
		s.Partition = p.parsePrimary() // A longer expression would take AT as the start of AT TIME ZONE.
		p.expect(kwAt)
		s.Position = p.parseExpr()
	}
	p.expect(kwOn)
	if s.Group.Source = p.parseName(); !p.acceptConsumerGroup() {
		p.reportUnexpected()
	}
	if s.Group.Name = p.colID(); s.Partition == nil && p.acceptWord("receipt") {
		s.Receipt = p.parseExpr()
	}
	return s
}

// groupRead reads the name of the group and the alias, which follow CONSUMER GROUP in FROM.
func (p *parser) groupRead(read *ast.GroupRead) ast.TableExpr {
	read.Group = p.colID()
	read.Alias = p.parseAlias()
	return read
}

// streamGroupRead reads what follows call CONSUMER GROUP in FROM.
func (p *parser) streamGroupRead(at ast.At, call ast.Expr) ast.TableExpr {
	f, _ := call.(*ast.Func)
	if f == nil || f.Name != "changes" || len(f.Args) != 1 {
		p.errorAt(at, dberr.SyntaxError, "CONSUMER GROUP must follow TOPIC name, or CHANGES with the name of a stream as its only argument")
		return &ast.Table{}
	}
	return p.groupRead(&ast.GroupRead{At: at, Stream: f.Args[0]})
}
