package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/value"
)

// maxVertexKey is the maximum number of columns in the key of a vertex.
const maxVertexKey = 32

// newTraversal returns the statement for Neighbors or Path, which calls the SQL function for it.
//
// The plan of such a call depends on its labels and names, so they are part of the SQL text as quoted
// constants. Only the keys and the numbers are parameters.
func newTraversal(op *rpcclient.Operation, c *catalog.Collection) (*Statement, error) {
	q := cmp.Or(op.Graph, &rpcclient.GraphQuery{})
	s := &Statement{op: op, coll: c, limit: cmp.Or(op.Limit, defaultLimit)}
	if err := s.checkTraversal(q); err != nil {
		return nil, err
	}
	args := []string{sql.QuoteString(sql.QuoteName(c.Schema) + "." + sql.QuoteName(c.Name)), s.addTextParams(op.Key...)}
	function, results, page := "shortest_path", []string{"step", "cost"}, ""
	if op.Verb == rpcclient.Path {
		args = append(args, s.addTextParams(q.Target...))
	} else {
		function, results, args = "neighbors", []string{"distance"}, append(args, s.addTextParams(strconv.Itoa(cmp.Or(q.Hops, 1))))
		page = " LIMIT " + s.addTextParams(strconv.Itoa(s.limit+1)) + " OFFSET " + s.addTextParams(strconv.Itoa(s.skipped))
	}
	for _, named := range [][2]string{
		{"weight", q.Weight}, {"edge_label", q.EdgeLabel}, {"direction", q.Direction}, {"source_table", q.SourceTable}, {"target_table", q.TargetTable},
	} {
		if value.TruncateName(named[1]) != named[1] {
			return nil, invalidParameterError("the %s is longer than a name can be", named[0])
		}
		if named[1] != "" {
			args = append(args, named[0]+" => "+sql.QuoteString(named[1]))
		}
	}
	for _, name := range append([]string{"vertex_table", "vertex"}, results...) {
		s.columns = append(s.columns, &catalog.Column{Name: name})
	}
	s.SQL = fmt.Sprintf("SELECT * FROM pg_catalog.%s(%s)%s", function, joinWithCommas(args), page)
	return s, nil
}

func (s *Statement) checkTraversal(q *rpcclient.GraphQuery) (err error) {
	op, path := s.op, s.op.Verb == rpcclient.Path
	switch {
	case !s.coll.IsGraph():
		return dberr.New(dberr.WrongObjectType, "\"%s\" is not a property graph", s.coll.Name)
	case op.Document != "" || len(op.IfMatch) > 0 || op.IfAbsent:
		return invalidParameterError("%s takes neither a document nor an ETag", op.Verb)
	case len(op.Key) == 0 || path && len(q.Target) == 0:
		return invalidParameterError("%s needs the key of each of its vertices", op.Verb)
	case max(len(op.Key), len(q.Target)) > maxVertexKey:
		return invalidParameterError("the key of a vertex has at most %d parts", maxVertexKey)
	case path && (q.Hops != 0 || op.Limit != 0 || op.Cursor != ""):
		return invalidParameterError("path takes no hops, limit or cursor")
	case !path && (len(q.Target) > 0 || q.TargetTable != "" || q.Weight != ""):
		return invalidParameterError("neighbors takes neither a target nor a weight")
	case s.limit < 1 || s.limit > maxLimit:
		return invalidParameterError("the limit must be between 1 and %d", maxLimit)
	case op.Cursor != "":
		skipped, err := strconv.ParseUint(op.Cursor, 10, 31)
		if err != nil {
			return invalidParameterError("invalid cursor for \"%s\"", s.coll.Name)
		}
		s.skipped = int(skipped)
	}
	for _, text := range slices.Concat(op.Key, q.Target, []string{q.Weight, q.EdgeLabel, q.Direction, q.SourceTable, q.TargetTable}) {
		err = cmp.Or(err, value.CheckText(text))
	}
	return err
}

// addTextParams adds parameters that are parsed from text. It returns their names, as a row if there
// are several.
func (s *Statement) addTextParams(texts ...string) string {
	var names []string
	for _, text := range texts {
		s.key = append(s.key, text)
		names = append(names, "$"+strconv.Itoa(len(s.key)))
	}
	if len(names) == 1 {
		return names[0]
	}
	return "ROW(" + joinWithCommas(names) + ")"
}

// addVertices converts the rows of a graph function to documents.
func (a *Response) addVertices(b *value.Batch) error {
	var row []value.Value
	keyEnv := &value.Env{ExtraFloatDigits: 1, Types: a.env.Types}
	for i := range b.N {
		if a.s.op.Verb == rpcclient.Neighbors && (len(a.rows) == a.s.limit || a.bytes >= pageBytes) {
			a.rows[len(a.rows)-1][3] = value.NewText(strconv.Itoa(a.s.skipped + len(a.rows)))
			return rpcclient.ErrEnough
		}
		if a.bytes >= pageBytes {
			return dberr.New(dberr.ProgramLimitExceeded, "the path exceeds the limit of %d bytes", pageBytes).WithHint("Use shortest_path in SQL.")
		}
		row = b.Row(row[:0], i)
		doc, err := a.encodeDocument(row)
		if err != nil {
			return err
		}
		a.rows = append(a.rows, [6]value.Value{textArray(vertexKey(row[1], keyEnv)), value.NewText(""), value.NewText(string(doc))})
		a.bytes += len(doc)
	}
	return nil
}

// vertexKey returns the text of each column of a key. The graph functions return a composite key as a
// JSON array.
func vertexKey(v value.Value, env *value.Env) (parts []string) {
	if v.Kind() != value.JSONB {
		return []string{value.TextOf(v, env)}
	}
	text := func(n value.Node) string {
		if n.Kind() == value.NodeString {
			return n.Str()
		}
		return string(n.AppendText(nil))
	}
	root := value.JSONRoot(v)
	if root.Kind() != value.NodeArray {
		return []string{text(root)}
	}
	for i := range root.Len() {
		parts = append(parts, text(root.Elem(i)))
	}
	return parts
}
