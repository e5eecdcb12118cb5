package planner

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/exec"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// server runs statements, including catalog changes, against the in-memory Remote.
type server struct {
	mem    *memory
	nextID catalog.ID
}

func newServer() *server {
	s := &server{mem: newMemory(), nextID: catalog.FirstID}
	s.mem.snapshot = catalog.Edit(nil).SetShards(catalog.EvenShards(4, "n1")).Snapshot(1)
	return s
}

func (s *server) context() *Context {
	return &Context{Snapshot: s.mem.snapshot, SearchPath: []string{"public"}, User: "nodedb", Database: "nodedb"}
}

func (s *server) plan(text string, types ...value.Type) (*physical.Prepared, error) {
	stmt, err := sql.ParseOne(text)
	if err != nil {
		return nil, err
	}
	return Plan(s.context(), text, stmt, types)
}

// run executes one statement and returns its rows as text and its tag.
func (s *server) run(text string, params ...value.Value) (rows []string, tag string, err error) {
	var types []value.Type
	for _, p := range params {
		types = append(types, p.Type())
	}
	p, err := s.plan(text, types...)
	if err != nil {
		return nil, "", err
	}
	return s.execute(p, params)
}

func (s *server) execute(p *physical.Prepared, params []value.Value) (rows []string, tag string, err error) {
	for _, n := range p.Notices {
		rows = append(rows, n.Severity+": "+n.Message)
	}
	if p.Root == nil {
		for _, c := range p.Changes {
			if err := s.change(c); err != nil {
				return nil, "", err
			}
		}
		return rows, p.Tag(0), nil
	}
	now := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	x := &physical.Execution{
		C:      &expr.Ctx{Context: context.Background(), Params: params, TxnTime: now, StmtTime: now},
		Remote: s.mem, Snapshot: s.mem.snapshot, Memory: &exec.Budget{Limit: 64 << 20},
	}
	saved := s.mem.save()
	n, err := p.Run(context.Background(), x, func(b *value.Batch) error {
		for i := range b.N {
			var cells []string
			for _, v := range b.Row(nil, i) {
				if v.IsNull() {
					cells = append(cells, "NULL")
				} else {
					cells = append(cells, value.TextOf(v, nil))
				}
			}
			rows = append(rows, strings.Join(cells, "|"))
		}
		return nil
	})
	if err != nil {
		s.mem.rows = saved // statements are atomic
	}
	return rows, p.Tag(n), err
}

func (s *server) id() catalog.ID { s.nextID++; return s.nextID - 1 }

// change applies a catalog change as the membership service would, but in a single step.
func (s *server) change(c *catalog.Change) error {
	b := catalog.Edit(s.mem.snapshot)
	switch {
	case c.CreateCollection != nil:
		n := c.CreateCollection.Collection
		n.ID, n.Version = s.id(), 1
		b.PutCollection(&n)
	case c.DropCollections != nil:
		for _, id := range c.DropCollections.IDs {
			b.DropCollection(id)
			delete(s.mem.rows, id)
		}
	case c.DropIndexes != nil:
		for _, id := range c.DropIndexes.Indexes {
			for _, old := range s.mem.snapshot.Collections() {
				n := *old
				n.Indexes = slices.DeleteFunc(slices.Clone(n.Indexes), func(ix catalog.Index) bool { return ix.ID == id })
				n.Version++
				b.PutCollection(&n)
			}
		}
	case c.CreateIndex != nil:
		n := *s.mem.snapshot.Collection(c.CreateIndex.Collection)
		ix := c.CreateIndex.Index
		ix.ID, ix.State = s.id(), catalog.Public
		n.Indexes = append(append([]catalog.Index(nil), n.Indexes...), ix)
		n.Version++
		b.PutCollection(&n)
	case c.AlterCollection != nil:
		n := *s.mem.snapshot.Collection(c.AlterCollection.ID)
		n.Columns = append([]catalog.Column(nil), n.Columns...)
		n.Version++
		for _, a := range c.AlterCollection.Actions {
			switch {
			case a.AddColumn != nil:
				n.Columns = append(n.Columns, *a.AddColumn)
				n.NextColumn = a.AddColumn.ID + 1
			case a.RenameTo != "":
				n.Name = a.RenameTo
			case a.RenameColumn != nil:
				n.Column(a.RenameColumn.ID).Name = a.RenameColumn.To
			case a.SetDefault != nil:
				n.Column(a.SetDefault.Column).Default = a.SetDefault.Default
			case a.SetNotNull != 0:
				n.Column(a.SetNotNull).NotNull = true
			case a.AddCheck != nil:
				n.Checks = append(append([]catalog.Check(nil), n.Checks...), *a.AddCheck)
			default:
				return fmt.Errorf("action %+v is not part of this test", a)
			}
		}
		b.PutCollection(&n)
	default:
		return fmt.Errorf("change %+v is not part of this test", c)
	}
	s.mem.snapshot = b.Snapshot(s.mem.snapshot.Version + 1)
	return nil
}

// failure renders an error like psql in verbose mode, including its position.
func failure(err error) string {
	e := dberr.From(err)
	out := fmt.Sprintf("ERROR %s: %s", e.Code.SQLState(), e.Error())
	if e.Position > 0 {
		out += fmt.Sprintf(" (at %d)", e.Position)
	}
	if e.Detail != "" {
		out += "\nDETAIL: " + e.Detail
	}
	if e.Hint != "" {
		out += "\nHINT: " + e.Hint
	}
	return out
}

// TestScripts runs the scripts in testdata/scripts. The `exec` command runs statements and prints
// their rows and tags, `plan` prints plans, and `columns` prints result descriptions. The `sent`
// argument also prints the requests sent to the shards.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		s := newServer()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			stmts, err := sql.Parse(d.Input)
			if err != nil {
				return failure(err) + "\n"
			}
			s.mem.log = nil
			for _, sp := range stmts {
				text := d.Input[sp.Start:sp.End]
				switch d.Cmd {
				case "exec":
					rows, tag, err := s.run(text)
					for _, r := range rows {
						out.WriteString(r + "\n")
					}
					if err != nil {
						out.WriteString(failure(err) + "\n")
						continue
					}
					out.WriteString("-- " + tag + "\n")
				case "plan":
					p, err := s.plan(text)
					switch {
					case err != nil:
						out.WriteString(failure(err) + "\n")
					case p.Root == nil:
						out.WriteString(p.Command + "\n")
					default:
						out.WriteString(strings.Join(p.Describe(nil).Lines(), "\n") + "\n")
					}
				case "columns":
					p, err := s.plan(text)
					if err != nil {
						out.WriteString(failure(err) + "\n")
						continue
					}
					for i, ty := range p.Params {
						fmt.Fprintf(&out, "$%d %s\n", i+1, value.FormatType(ty))
					}
					for _, c := range p.Columns {
						fmt.Fprintf(&out, "%s %s %d.%d\n", c.Name, value.FormatType(c.Type), c.TableOID, c.Attr)
					}
				default:
					d.Fatalf(t, "unknown command %s", d.Cmd)
				}
			}
			if d.HasArg("sent") && len(s.mem.log) > 0 {
				out.WriteString(strings.Join(s.mem.log, "\n") + "\n")
			}
			return out.String()
		})
	})
}

func (m *memory) save() map[catalog.ID]map[string]memRow {
	out := map[catalog.ID]map[string]memRow{}
	for id, t := range m.rows {
		out[id] = maps.Clone(t)
	}
	return out
}
