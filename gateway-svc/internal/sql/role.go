package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// createRole reads the rest of CREATE USER, ROLE or GROUP, after that keyword.
func (p *parser) createRole(at ast.At, kind string) ast.Stmt {
	s := &ast.CreateRole{At: at, Kind: kind}
	s.IfNotExists = p.ifNotExists()
	s.Name = p.roleName()
	p.accept(kwWith)
	s.Options = p.roleOptions(true)
	return s
}

// roleName reads the actual name of a role. It rejects special specifiers such as PUBLIC and
// CURRENT_USER.
func (p *parser) roleName() string {
	at, name := p.currentOffset(), p.parseRole()
	switch name {
	case "public":
		p.errorAt(at, dberr.ReservedName, `role name "public" is reserved`)
	case "current_user", "current_role", "session_user":
		p.errorAt(at, dberr.ReservedName, "%s cannot be used as a role name here", joinUpper(name))
	}
	return name
}

// ifNotExists reads IF NOT EXISTS.
func (p *parser) ifNotExists() bool {
	if p.k != kwIf || p.peek(1) != kwNot {
		return false
	}
	p.next()
	p.next()
	p.expect(kwExists)
	return true
}

// ifExists reads IF EXISTS.
func (p *parser) ifExists() bool {
	if p.k != kwIf || p.peek(1) != kwExists {
		return false
	}
	p.next()
	p.next()
	return true
}

// roleOptions reads a role's options to the end of the statement.
func (p *parser) roleOptions(create bool) []ast.RoleOption {
	var list []ast.RoleOption
	for p.failed == nil {
		o := ast.RoleOption{At: p.currentOffset(), Name: p.tok().str}
		switch p.k {
		case kwPassword, kwEncrypted:
			if p.accept(kwEncrypted) && p.k != kwPassword {
				p.reportUnexpected()
			}
			p.next()
			o.Name = "password"
			if o.Null = p.accept(kwNull); !o.Null {
				o.Value = p.stringLiteral()
			}
		case kwInherit:
			p.next()
		case kwConnection:
			p.next()
			p.expect(kwLimit)
			at := p.currentOffset()
			n := p.signedInt()
			o.Name = "connection limit"
			o.Value = &ast.Literal{At: at, Kind: ast.IntLiteral, Int: int32(n)}
		case kwValid:
			p.next()
			p.expect(kwUntil)
			o.Name, o.Value = "valid until", p.stringLiteral()
		case kwUser:
			p.next()
			o.Name, o.Roles = "role", p.parseRoles()
		case kwRole, kwAdmin, kwSysid, kwIn:
			if !create && p.k != kwRole {
				p.reportUnexpected()
				return list
			}
			switch p.k {
			case kwSysid:
				p.next()
				o.Value = p.numberLiteral()
			case kwIn:
				p.next()
				if !p.accept(kwRole) {
					p.expect(kwGroup)
				}
				o.Name, o.Roles = "in role", p.parseRoles()
			default:
				p.next()
				o.Roles = p.parseRoles()
			}
		case tIdent:
			switch o.Name {
			case "superuser", "nosuperuser", "createrole", "nocreaterole", "replication", "noreplication",
				"createdb", "nocreatedb", "login", "nologin", "bypassrls", "nobypassrls", "noinherit":
				p.next()
			default:
				p.errorAt(o.At, dberr.SyntaxError, "unrecognized role option \"%s\"", o.Name)
			}
		default:
			return list
		}
		list = append(list, o)
	}
	return list
}

// alterRole reads the rest of ALTER USER, ROLE or GROUP, after that keyword.
func (p *parser) alterRole(at ast.At, kind string) ast.Stmt {
	s := &ast.AlterRole{At: at, Kind: kind}
	if p.k != kwAll && p.peek(1) == kwRename {
		r := &ast.Rename{At: at, Type: "ROLE", Name: ast.Name{At: at, Name: p.roleName()}}
		p.next()
		p.expect(kwTo)
		r.To = p.roleName()
		return r
	}
	if p.k == kwAll {
		p.next()
		s.All, s.Name = true, "all"
	} else {
		s.Name = p.parseRole()
	}
	if p.accept2(kwIn, kwDatabase) {
		s.Database = p.colID()
	}
	switch p.k {
	case kwSet:
		p.next()
		s.Set = p.setVar()
		return s
	case kwReset:
		s.Reset = p.parseReset().(*ast.Reset)
		return s
	}
	if kind == "GROUP" && (p.k == kwAdd || p.k == kwDrop) {
		s.DropMembers = p.k == kwDrop
		p.next()
		p.expect(kwUser)
		s.Options = []ast.RoleOption{{At: p.currentOffset(), Name: "role", Roles: p.parseRoles()}}
		return s
	}
	p.accept(kwWith)
	s.Options = p.roleOptions(false)
	return s
}

// parseGrant reads GRANT and REVOKE.
func (p *parser) parseGrant() ast.Stmt {
	g, admin := p.grantHead()
	if p.k != kwOn || admin {
		return p.grantRole(g, admin)
	}
	p.next()
	p.grantTarget(g)
	p.parseGrantees(g)
	g.GrantedBy = p.grantedBy()
	g.Cascade = g.Revoke && p.parseCascade()
	return g
}

// grantHead reads GRANT or REVOKE and the list of privileges, which may turn out to be role names.
// admin reports ADMIN OPTION FOR.
func (p *parser) grantHead() (g *ast.Grant, admin bool) {
	at := p.currentOffset()
	revoke := p.k == kwRevoke
	p.next()
	g = &ast.Grant{At: at, Revoke: revoke, Type: "TABLE"}
	if revoke {
		switch {
		case p.k == kwGrant && p.peek(1) == kwOption:
			p.next()
			p.next()
			p.expect(kwFor)
			g.GrantOption = true
		case p.k == kwAdmin && p.peek(1) == kwOption:
			p.next()
			p.next()
			p.expect(kwFor)
			admin = true
		}
	}
	if p.accept(kwAll) {
		p.accept(kwPrivileges)
		if p.k == '(' {
			g.Privileges = []ast.Privilege{{Name: "all", Columns: p.columnList()}}
		}
	} else {
		for {
			pr := ast.Privilege{}
			switch p.k {
			case kwSelect, kwReferences, kwCreate:
				pr.Name = p.consume()
			case kwAlter:
				p.next()
				p.expect(kwSystem)
				pr.Name = "alter system"
			default:
				pr.Name = p.colID()
			}
			pr.Columns = p.optColumnList()
			g.Privileges = append(g.Privileges, pr)
			if !p.accept(',') {
				break
			}
		}
	}
	return g, admin
}

// parseGrantees reads the list of grantees and an optional WITH GRANT OPTION.
func (p *parser) parseGrantees(g *ast.Grant) {
	if g.Revoke {
		p.expect(kwFrom)
	} else {
		p.expect(kwTo)
	}
	for {
		p.accept(kwGroup)
		g.Grantees = append(g.Grantees, p.parseRole())
		if !p.accept(',') {
			break
		}
	}
	if !g.Revoke && p.accept(kwWith) {
		p.expect(kwGrant)
		p.expect(kwOption)
		g.GrantOption = true
	}
}

func (p *parser) grantedBy() string {
	if !p.accept2(kwGranted, kwBy) {
		return ""
	}
	return p.parseRole()
}

// grantRole reads the rest of a GRANT or REVOKE of role membership. grantHead has read the role
// names into g as if they were privileges.
func (p *parser) grantRole(g *ast.Grant, admin bool) ast.Stmt {
	r := &ast.GrantRole{At: g.At, Revoke: g.Revoke, AdminOption: admin}
	if g.Privileges == nil || g.GrantOption {
		p.expect(kwOn)
	}
	for _, pr := range g.Privileges {
		if r.Roles = append(r.Roles, pr.Name); pr.Columns != nil {
			r.Columns = true
		}
	}
	if g.Revoke {
		p.expect(kwFrom)
	} else {
		p.expect(kwTo)
	}
	r.Grantees = p.parseRoles()
	if !g.Revoke && p.accept(kwWith) {
		p.expect(kwAdmin)
		p.expect(kwOption)
		r.AdminOption = true
	}
	r.GrantedBy = p.grantedBy()
	if g.Revoke {
		r.Cascade = p.parseCascade()
	}
	return r
}

// grantTarget reads the objects of GRANT.
func (p *parser) grantTarget(g *ast.Grant) {
	object := func(t ast.ObjectType, skip int) {
		for range skip {
			p.next()
		}
		g.Type = t
		g.Names = p.parseNames()
	}
	switch p.k {
	case kwTable:
		object("TABLE", 1)
	case kwSequence:
		object("SEQUENCE", 1)
	case kwSchema:
		object("SCHEMA", 1)
	case kwDatabase:
		object("DATABASE", 1)
	case kwDomain:
		object("DOMAIN", 1)
	case kwLanguage:
		object("LANGUAGE", 1)
	case kwTablespace:
		object("TABLESPACE", 1)
	case kwType:
		object("TYPE", 1)
	case kwParameter:
		object("PARAMETER", 1)
	case kwFunction, kwProcedure, kwRoutine:
		g.Type = ast.ObjectType(joinUpper(p.consume()))
		g.Routines = p.routineSignatures(g.Type)
		for _, r := range g.Routines {
			g.Names = append(g.Names, r.Name)
		}
	case kwForeign:
		p.next()
		if p.accept(kwServer) {
			object("FOREIGN SERVER", 0)
			return
		}
		p.expect(kwData)
		p.expect(kwWrapper)
		object("FOREIGN DATA WRAPPER", 0)
	case kwLarge:
		p.next()
		p.expect(kwObject)
		g.Type = "LARGE OBJECT"
		for {
			g.Names = append(g.Names, ast.Name{At: p.currentOffset(), Name: p.tok().str})
			p.numericOnly()
			if !p.accept(',') {
				return
			}
		}
	case kwAll:
		p.next()
		switch p.k {
		case kwTables, kwSequences, kwFunctions, kwProcedures, kwRoutines:
			g.Type = ast.ObjectType(joinUpper(p.consume()))
			g.Type = g.Type[:len(g.Type)-1]
		default:
			p.reportUnexpected()
		}
		p.expect(kwIn)
		p.expect(kwSchema)
		g.AllInSchema = true
		g.Names = p.parseNames()
	default:
		if p.acceptChangeStream() {
			object(ast.ChangeStream, 0)
			return
		}
		if p.acceptPropertyGraph() {
			object(ast.PropertyGraph, 0)
			return
		}
		if p.isWord(0, "topic") && p.peek(1).isColID() {
			p.next()
		} else {
			p.acceptCollection()
		}
		object("TABLE", 0)
	}
}

// acceptCollection consumes the word COLLECTION if a name follows it.
func (p *parser) acceptCollection() bool {
	if p.isWord(0, "collection") && p.peek(1).isColID() {
		p.next()
		return true
	}
	return false
}
