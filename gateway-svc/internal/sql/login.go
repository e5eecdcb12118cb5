package sql

import "nodedb.internal/gateway-svc/internal/sql/ast"

// acceptPair consumes a NodeDB-specific word followed by a keyword, if both are present.
func (p *parser) acceptPair(word string, k kind) bool {
	if !p.isWord(0, word) || p.peek(1) != k {
		return false
	}
	p.next()
	p.next()
	return true
}

// createLogin reads the rest of CREATE API KEY or CREATE LOGIN RULE. It returns nil for other
// statements.
func (p *parser) createLogin(at ast.At) ast.Stmt {
	if p.acceptPair("login", kwRule) {
		return p.createLoginRule(at)
	}
	if !p.acceptPair("api", kwKey) {
		return nil
	}
	s := &ast.CreateKey{At: at, Name: p.colID()}
	p.expect(kwRole)
	s.Role = p.parseRole()
	if p.acceptWord("expires") {
		s.Expires = new(p.parseString())
	}
	return s
}

func (p *parser) createLoginRule(at ast.At) ast.Stmt {
	s := &ast.CreateLoginRule{At: at, Number: int32(p.signedInt())}
	for more := p.accept(kwFor) && !p.accept(kwAll); more; more = p.accept(',') {
		if p.accept(kwGroup) {
			s.Groups = append(s.Groups, p.nonReserved())
		} else {
			s.Users = append(s.Users, p.nonReserved())
		}
	}
	for more := p.accept(kwFrom); more; more = p.accept(',') {
		s.From = append(s.From, p.parseString())
	}
	if with := p.accept(kwWith); with || p.accept(kwWithout) {
		if s.TLS = &with; !p.acceptWord("tls") {
			p.reportUnexpected()
		}
	}
	if p.acceptWord("reject") {
		return s
	}
	p.expect(kwUsing)
	for more := true; more; more = p.accept(',') {
		s.Methods = append(s.Methods, p.nonReserved())
	}
	return s
}

// dropLogin reads the rest of DROP API KEY or DROP LOGIN RULE. It returns nil for other statements.
func (p *parser) dropLogin(at ast.At) ast.Stmt {
	switch {
	case p.acceptPair("login", kwRule):
		return &ast.DropLoginRule{At: at, IfExists: p.ifExists(), Number: int32(p.signedInt())}
	case p.acceptPair("api", kwKey):
		return &ast.DropKey{At: at, IfExists: p.ifExists(), Name: p.colID()}
	}
	return nil
}

// parseDeny reads DENY or ALLOW. The caller has already checked the second word.
func (p *parser) parseDeny(at ast.At) ast.Stmt {
	s := &ast.Deny{At: at, Allow: p.consume() == "allow", What: joinUpper(p.consume())}
	switch s.What {
	case "USER":
		s.Name = p.parseRole()
	case "KEY":
		s.Name = p.colID()
	default:
		s.Name = p.parseString()
	}
	return s
}
