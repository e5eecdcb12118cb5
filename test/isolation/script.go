package isolation

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// script describes the statements of several sessions. Its file format is:
//
//	=== name of the script
//	# why
//	with level: read committed | repeatable read
//	sample: 10
//	tables: t
//	setup:
//	CREATE TABLE :t (id int PRIMARY KEY, v int)
//	fill:
//	INSERT INTO :t VALUES (:k1, 0)
//	check:
//	SELECT * FROM :t
//	session a:
//	BEGIN ISOLATION LEVEL :level
//	! UPDATE :t SET v = 1 WHERE id = :k1
//	COMMIT
//
// The setup section runs once, fill runs before each interleaving, and check runs after it. A step
// prefixed with "!" blocks but finishes on its own through a timeout. ":t" is the table's name in
// this run. ":k1" to ":k4" are ascending keys of the first table, either all on one shard
// ("together") or each on a different shard ("apart"). A script runs with both placements unless it
// specifies "keys: together", "keys: apart" or, for a table whose key is not the column id, "keys:
// anywhere". A "with" line lists alternatives, and every combination becomes a separate script.
type script struct {
	name     string
	tables   []string
	keys     []string // key placements
	sample   int      // interleavings to try; 0 uses the test's setting
	setup    []string
	fill     []string
	check    []string
	sessions []session
	orders   [][]string // if set, the only interleavings to run
}

// session holds the steps of one client.
type session struct {
	name  string
	steps []step
}

// step is a statement.
type step struct {
	sql  string
	ends bool // the step finishes on its own, through a timeout
}

// replacePlaceholder returns a copy of s in which each placeholder ":"+old is replaced by new.
func (s *script) replacePlaceholder(old, new string) *script {
	c := *s
	sub := func(in []string) []string {
		out := make([]string, len(in))
		for i := range in {
			out[i] = strings.ReplaceAll(in[i], ":"+old, new)
		}
		return out
	}
	c.setup, c.fill, c.check = sub(s.setup), sub(s.fill), sub(s.check)
	c.sessions = make([]session, len(s.sessions))
	for i, from := range s.sessions {
		to := session{name: from.name, steps: make([]step, len(from.steps))}
		for j, st := range from.steps {
			to.steps[j] = step{strings.ReplaceAll(st.sql, ":"+old, new), st.ends}
		}
		c.sessions[i] = to
	}
	return &c
}

// parseFile reads the scripts of a file.
func parseFile(path string) ([]*script, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var all []*script
	var s *script
	var with [][2]string // pairs of a name and its alternatives
	var into *[]string
	end := func() {
		if s == nil {
			return
		}
		made := []*script{s}
		for _, w := range with {
			var next []*script
			for _, m := range made {
				for _, alt := range strings.Split(w[1], "|") {
					c := m.replacePlaceholder(w[0], strings.TrimSpace(alt))
					c.name += "/" + strings.TrimSpace(alt)
					next = append(next, c)
				}
			}
			made = next
		}
		all = append(all, made...)
	}
	inSession := false
	sc := bufio.NewScanner(f)
	for n := 1; sc.Scan(); n++ {
		line := strings.TrimSpace(sc.Text())
		key, rest, _ := strings.Cut(line, ":")
		rest = strings.TrimSpace(rest)
		switch {
		case line == "" || strings.HasPrefix(line, "#"):
			continue
		case strings.HasPrefix(line, "==="):
			end()
			s = &script{name: strings.TrimSpace(strings.TrimLeft(line, "=")), tables: []string{"t"}, keys: []string{"together", "apart"}}
			with, into, inSession = nil, nil, false
			continue
		case s == nil:
			return nil, fmt.Errorf("%s:%d: no script has begun", path, n)
		case key == "sample":
			if s.sample, err = strconv.Atoi(rest); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, n, err)
			}
			continue
		case key == "tables":
			s.tables = strings.Fields(rest)
			continue
		case key == "keys":
			s.keys = strings.Fields(rest)
			continue
		case key == "order":
			s.orders = append(s.orders, strings.Fields(rest))
			continue
		case strings.HasPrefix(key, "with "):
			with = append(with, [2]string{strings.TrimPrefix(key, "with "), rest})
			continue
		case line == "setup:":
			into, inSession = &s.setup, false
			continue
		case line == "fill:":
			into, inSession = &s.fill, false
			continue
		case line == "check:":
			into, inSession = &s.check, false
			continue
		case strings.HasPrefix(key, "session ") && rest == "":
			s.sessions = append(s.sessions, session{name: strings.TrimPrefix(key, "session ")})
			inSession = true
			continue
		}
		if inSession {
			last := &s.sessions[len(s.sessions)-1]
			sql, ends := strings.CutPrefix(line, "! ")
			last.steps = append(last.steps, step{sql, ends})
		} else if into != nil {
			*into = append(*into, line)
		} else {
			return nil, fmt.Errorf("%s:%d: %q is not in any section", path, n, line)
		}
	}
	end()
	return all, sc.Err()
}
