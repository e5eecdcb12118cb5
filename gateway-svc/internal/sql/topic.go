package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// createTopic reads what follows CREATE TOPIC.
func (p *parser) createTopic(at ast.At) ast.Stmt {
	s := &ast.CreateTable{At: at, Collection: true, Type: ast.Topic, IfNotExists: p.ifNotExists()}
	s.Name = p.parseName()
	s.With = p.withOptions()
	return withWebhook(s, s.Name, &s.With)
}

// parsePublish reads PUBLISH TO topic [KEY key] payload, which is an INSERT of one row.
func (p *parser) parsePublish(at ast.At) ast.Stmt {
	p.next()
	p.expect(kwTo)
	s := &ast.Insert{At: at, Publish: true, Table: p.parseName()}
	var row []ast.Expr
	if p.accept(kwKey) {
		s.Columns, row = append(s.Columns, ast.ColumnTarget{At: at, Name: "key"}), append(row, p.messageKey())
	}
	s.Columns, row = append(s.Columns, ast.ColumnTarget{At: at, Name: "payload"}), append(row, p.parseExpr())
	s.Query = &ast.Select{At: at, Values: [][]ast.Expr{row}}
	return s
}

// messageKey reads the expression after KEY. A name that a string follows is a variable and the payload,
// although elsewhere it would be a constant of a type.
func (p *parser) messageKey() ast.Expr {
	n := p.nameLength(0)
	if n == 0 || p.peek(n) != tString {
		return p.parseExpr()
	}
	ref := &ast.ColumnRef{At: p.currentOffset(), Parts: []string{p.consume()}}
	for p.accept('.') {
		ref.Parts = append(ref.Parts, p.consume())
	}
	return ref
}

// nameLength returns the number of tokens in the possibly qualified name that starts at the nth token
// after the current one, or 0 if no name starts there.
func (p *parser) nameLength(n int) int {
	if !p.peekKind(n).isColID() {
		return 0
	}
	length := 1
	for p.peek(n+length) == '.' && p.peek(n+length+1).isLabel() {
		length += 2
	}
	return length
}

// isTopicRead reports whether TOPIC name comes next in FROM, in a form that cannot be a table with the name
// "topic" and an alias. The planner decides about the form that is only those two words.
func (p *parser) isTopicRead() bool {
	if !p.isWord(0, "topic") {
		return false
	}
	n := p.nameLength(1)
	next := p.peek(1 + n)
	return n > 1 || n == 1 && (next.isColID() && !p.isWord(2, "wait") || next == kwAs && p.peek(3) != kwOf)
}

// topicRead reads TOPIC name [AFTER position | CONSUMER GROUP group] [alias].
func (p *parser) topicRead(at ast.At) ast.TableExpr {
	p.next()
	name := p.parseName()
	if p.acceptConsumerGroup() {
		return p.groupRead(&ast.GroupRead{At: at, Topic: &name})
	}
	read := &ast.Changes{At: at, Topic: &name}
	if p.accept(kwAfter) {
		read.After = p.parseExpr()
	}
	read.Alias = p.parseAlias()
	return read
}
