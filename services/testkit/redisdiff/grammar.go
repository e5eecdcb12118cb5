package redisdiff

import (
	"embed"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
)

//go:embed templates/*.txt
var files embed.FS

const common = "common"

// phrase is a compiled part of a template. It appends its expansion to args.
type phrase func(d *generator, args []string) []string

// generator holds the random state from which a run generates commands.
type generator struct {
	*rand.Rand
	rules        map[string]phrase
	bound        map[string][]string // expansions of <=name> in the current line
	ttls, serial int
}

type template struct {
	group, place string
	weight       int
	grows        bool
	commands     []phrase
}

type grammar struct {
	rules     map[string]phrase
	templates []*template
}

var load = sync.OnceValue(func() *grammar {
	g := &grammar{rules: map[string]phrase{
		"ttl": func(d *generator, args []string) []string {
			d.ttls++ // 7919 and 100003 are prime, so no value repeats
			return append(args, strconv.Itoa((100+d.ttls*7919%100003)*1000))
		},
		"serial": func(d *generator, args []string) []string {
			d.serial++
			return append(args, strconv.Itoa(d.serial))
		},
	}}
	entries, _ := files.ReadDir("templates")
	for _, e := range entries {
		text, _ := files.ReadFile("templates/" + e.Name())
		for i, line := range strings.Split(string(text), "\n") {
			if line != "" && line[0] != '#' {
				g.addLine(strings.TrimSuffix(e.Name(), ".txt"), &parser{line, fmt.Sprintf("%s:%d", e.Name(), i+1)})
			}
		}
	}
	return g
})

// Groups returns the names of the template groups.
func Groups() (names []string) {
	for _, t := range load().templates {
		if t.group != common {
			names = append(names, t.group)
		}
	}
	return slices.Compact(names)
}

// Commands returns the lower-case names of the commands that occur in the templates.
func Commands() map[string]bool {
	names, d := map[string]bool{}, newGenerator(1)
	for _, t := range load().templates {
		for range 50 {
			for _, c := range t.generate(d).commands {
				names[c.name()] = true
			}
		}
	}
	return names
}

// Samples expands each template n times, without mutations, and returns the commands.
func Samples(n int) (commands [][]string) {
	d := newGenerator(1)
	for _, t := range load().templates {
		for i := 0; i < n && !t.grows; i++ {
			for _, c := range t.generate(d).commands {
				commands = append(commands, c.args)
			}
		}
	}
	return commands
}

func newGenerator(seed uint64) *generator {
	return &generator{Rand: rand.New(rand.NewPCG(seed, 0)), rules: load().rules, bound: map[string][]string{}}
}

func (t *template) generate(d *generator) step {
	clear(d.bound)
	s := step{from: t}
	for _, p := range t.commands {
		c := command{args: p(d, nil)}
		if strings.ContainsAny(c.args[0][:1], "~%?") {
			c.mark, c.args[0] = c.args[0][0], c.args[0][1:]
		}
		s.commands = append(s.commands, c)
	}
	return s
}

var (
	ruleHead     = regexp.MustCompile(`^<([\w-]+)> += `)
	templateHead = regexp.MustCompile(`^(\d+|grow): `)
	times        = regexp.MustCompile(`^\*(\d+)`)
)

func (g *grammar) addLine(group string, p *parser) {
	if name, ok := p.consumeMatch(ruleHead); ok {
		if g.rules[name] != nil {
			p.fail("the rule is already defined")
		}
		g.rules[name] = p.parseChoice("")
		return
	}
	t := &template{group: group, place: p.place, weight: 1}
	if head, ok := p.consumeMatch(templateHead); head == "grow" {
		t.grows = true
	} else if ok {
		t.weight, _ = strconv.Atoi(head)
	}
	for more := true; more; more = p.consumePrefix(";") {
		if n, ok := p.consumeMatch(times); ok {
			count, _ := strconv.Atoi(n)
			t.commands = slices.Repeat(t.commands, count)
			break
		}
		t.commands = append(t.commands, p.parseSequence())
	}
	if p.rest != "" {
		p.fail("the line should end")
	}
	g.templates = append(g.templates, t)
}

// parser parses one template line. It panics on a syntax error, because the templates are part of
// the program.
type parser struct{ rest, place string }

func (p *parser) fail(why string) { panic(fmt.Sprintf("%s: %s, at %q", p.place, why, p.rest)) }

func (p *parser) consumePrefix(prefix string) (ok bool) {
	p.rest, ok = strings.CutPrefix(p.rest, prefix)
	return ok
}

func (p *parser) consumeMatch(r *regexp.Regexp) (string, bool) {
	m := r.FindStringSubmatch(p.rest)
	if m == nil {
		return "", false
	}
	p.rest = p.rest[len(m[0]):]
	return m[1], true
}

func (p *parser) parseChoice(end string) phrase {
	var all []phrase
	for more := true; more; more = p.consumePrefix("|") {
		all = append(all, p.parseSequence())
	}
	if !p.consumePrefix(end) || end == "" && p.rest != "" {
		p.fail("brackets do not match")
	}
	return func(d *generator, args []string) []string { return all[d.IntN(len(all))](d, args) }
}

func (p *parser) parseSequence() phrase {
	var words [][]phrase
	for p.rest = strings.TrimLeft(p.rest, " "); !p.atEndOrAny("|;)]}"); p.rest = strings.TrimLeft(p.rest, " ") {
		var parts []phrase
		for !p.atEndOrAny(" |;)]}") {
			parts = append(parts, p.parsePart())
		}
		words = append(words, parts)
	}
	return func(d *generator, args []string) []string {
		for _, parts := range words {
			at := len(args)
			for _, part := range parts {
				args = part(d, args)
			}
			if len(parts) > 1 {
				args = append(args[:at], strings.Join(args[at:], ""))
			}
		}
		return args
	}
}

// atEndOrAny reports whether the parser is at the end of the line or at one of chars.
func (p *parser) atEndOrAny(chars string) bool {
	return p.rest == "" || strings.Contains(chars, p.rest[:1])
}

func (p *parser) parsePart() phrase {
	switch {
	case p.consumePrefix("("):
		return p.parseChoice(")")
	case p.consumePrefix("["):
		inner := p.parseChoice("]")
		return func(d *generator, args []string) []string {
			if d.IntN(2) == 0 {
				return args
			}
			return inner(d, args)
		}
	case p.consumePrefix("{"):
		return p.parseRepetition()
	case p.consumePrefix("#"):
		inner := p.parsePart()
		return func(d *generator, args []string) []string {
			some := inner(d, nil)
			return append(append(args, strconv.Itoa(len(some))), some...)
		}
	case p.consumePrefix("<"):
		var name string
		name, p.rest, _ = strings.Cut(p.rest, ">")
		return p.parseReference(name)
	}
	word, err := strconv.QuotedPrefix(p.rest)
	if err == nil {
		p.rest = p.rest[len(word):]
		word, _ = strconv.Unquote(word)
	} else if end := strings.IndexAny(p.rest+" ", " <[](){}|;#\"`"); end > 0 {
		word, p.rest = p.rest[:end], p.rest[end:]
	} else {
		p.fail("unterminated quoted string")
	}
	return func(_ *generator, args []string) []string { return append(args, word) }
}

func (p *parser) parseRepetition() phrase {
	inner, least, most := p.parseChoice("}"), 1, 4
	if n, ok := p.consumeMatch(times); ok {
		most, _ = strconv.Atoi(n)
		least = most / 2
	}
	return func(d *generator, args []string) []string {
		for range least + d.IntN(most-least+1) {
			args = inner(d, args)
		}
		return args
	}
}

func (p *parser) parseReference(name string) phrase {
	var from, to int
	if _, err := fmt.Sscanf(name, "%d..%d", &from, &to); err == nil {
		return func(d *generator, args []string) []string { return append(args, strconv.Itoa(from+d.IntN(to-from+1))) }
	}
	if _, err := fmt.Sscanf(name, "bytes %d", &to); err == nil {
		return func(d *generator, args []string) []string {
			b := make([]byte, to-d.IntN(to/2+1))
			for i := range b {
				b[i] = byte(1 + d.IntN(255)) // SORT ALPHA would stop at a zero byte
			}
			return append(args, string(b))
		}
	}
	name, once := strings.CutPrefix(name, "=")
	return func(d *generator, args []string) []string {
		rule := d.rules[name]
		switch {
		case rule == nil:
			p.fail("there is no rule " + name)
		case !once:
			return rule(d, args)
		case d.bound[name] == nil:
			d.bound[name] = rule(d, nil)
		}
		return append(args, d.bound[name]...)
	}
}
