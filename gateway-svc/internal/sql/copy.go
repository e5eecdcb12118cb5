package sql

import (
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/services/base/dberr"
)

// parseCopy reads COPY.
func (p *parser) parseCopy() ast.Stmt {
	s := &ast.Copy{At: p.currentOffset()}
	p.next()
	if p.k == '(' {
		p.next()
		s.Query = p.parsePreparable()
		p.expect(')')
		p.expect(kwTo)
	} else {
		if p.k == kwBinary {
			s.Options = append(s.Options, wordOption(p.currentOffset(), "format", "binary"))
			p.next()
		}
		n := p.parseName()
		s.Table = &n
		s.Columns = p.optColumnList()
		if s.From = p.accept(kwFrom); !s.From {
			p.expect(kwTo)
		}
	}
	program := p.k == kwProgram
	at := p.currentOffset()
	if program {
		p.next()
	}
	switch {
	case p.k == tString:
		s.HasFile = true
		if s.File = p.consume(); program {
			s.Program, s.File = s.File, ""
		}
	case p.k == kwStdin || p.k == kwStdout:
		if program {
			p.errorAt(at, dberr.SyntaxError, "STDIN/STDOUT not allowed with PROGRAM")
		}
		p.next()
	default:
		p.reportUnexpected()
	}
	if s.Table != nil && (p.k == kwDelimiters || p.k == kwUsing) {
		p.accept(kwUsing)
		p.expect(kwDelimiters)
		s.Options = append(s.Options, ast.Option{At: p.currentOffset(), Name: "delimiter", Value: p.stringLiteral()})
	}
	p.accept(kwWith)
	if p.accept('(') {
		for {
			s.Options = append(s.Options, p.copyOption())
			if !p.accept(',') {
				break
			}
		}
		p.expect(')')
	} else {
		p.oldCopyOptions(s)
	}
	if s.Table != nil && p.k == kwWhere {
		at := p.currentOffset()
		p.next()
		s.Where = p.parseExpr()
		if !s.From && p.failed == nil {
			p.stopWithError(dberr.New(dberr.SyntaxError, "WHERE clause not allowed with COPY TO").At(charPos(p.text, int(at))))
		}
	}
	return s
}

func wordOption(at ast.At, name, word string) ast.Option {
	return ast.Option{At: at, Name: name, Value: &ast.Literal{At: at, Kind: ast.StringLiteral, Word: true, Text: word}}
}

// copyOption reads one option in parentheses.
func (p *parser) copyOption() ast.Option {
	o := ast.Option{At: p.currentOffset(), Name: p.colLabel()}
	switch p.k {
	case '*':
		p.next()
		o.Star = true
	case '(':
		p.next()
		for {
			if w, ok := p.wordOrString().(*ast.Literal); ok {
				o.List = append(o.List, w.Text)
			}
			if !p.accept(',') {
				break
			}
		}
		p.expect(')')
	case ',', ')':
	default:
		o.Value = p.optionValue()
	}
	return o
}

// oldCopyOptions reads COPY options in the syntax from before PostgreSQL 9.0.
func (p *parser) oldCopyOptions(s *ast.Copy) {
	for p.failed == nil {
		at := p.currentOffset()
		o := ast.Option{At: at, Name: p.tok().str}
		switch p.k {
		case kwBinary, kwCsv:
			s.Options = append(s.Options, wordOption(at, "format", o.Name))
			p.next()
			continue
		case kwFreeze, kwHeader:
			p.next()
		case kwDelimiter, kwNull, kwQuote, kwEscape:
			p.next()
			p.accept(kwAs)
			o.Value = p.stringLiteral()
		case kwEncoding:
			p.next()
			o.Value = p.stringLiteral()
		case kwForce:
			p.next()
			switch {
			case p.accept(kwQuote):
				o.Name = "force_quote"
			case p.accept2(kwNot, kwNull):
				o.Name = "force_not_null"
			default:
				p.expect(kwNull)
				o.Name = "force_null"
			}
			if o.Name == "force_quote" && p.accept('*') {
				o.Star = true
			} else {
				o.List = p.colIDs()
			}
		default:
			return
		}
		s.Options = append(s.Options, o)
	}
}
