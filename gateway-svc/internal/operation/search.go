package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

const (
	defaultHits = 10
	// maxTextColumns limits the columns that one search ranks by.
	maxTextColumns = 8
)

// metrics lists the distances of a search with their operators. The first is the default for a column
// without an index.
var metrics = []metric{{"cosine", "<=>"}, {"l2", "<->"}, {"inner_product", "<#>"}, {"l1", "<+>"}}

type metric struct{ name, operator string }

// newSearch returns the statement of the operation Search. Its SQL returns the chosen columns, then
// the key, the score and the distance.
func newSearch(op *rpcclient.Operation, c *catalog.Collection) (*Statement, error) {
	s := &Statement{op: op, coll: c, limit: cmp.Or(op.Limit, defaultHits)}
	if doc := c.ColumnNamed("doc"); c.Schemaless && doc != nil && doc.Type.Kind == value.JSONB {
		s.rest = doc
	}
	q := op.Search
	if err := s.checkSearch(q); err != nil {
		return nil, err
	}
	selected, err := s.chooseFields(q.Fields)
	if err != nil {
		return nil, err
	}
	scores, err := s.scoreSQL(q)
	if err != nil {
		return nil, err
	}
	distance, err := s.distanceSQL(q)
	if err != nil {
		return nil, err
	}
	conditions, err := s.filterSQL(q.Filter)
	if err != nil {
		return nil, err
	}
	order := distance
	switch {
	case len(scores) == 1 && distance == "":
		order, conditions = scores[0]+" DESC", append(conditions, scores[0]+" > 0")
	case distance == "":
		order = "rrf(" + joinWithCommas(scores) + ") DESC"
	case len(scores) > 0:
		order = "rrf(" + joinWithCommas(scores) + ", " + distance + ") DESC"
	}
	selected = append(selected, "("+cmp.Or(strings.Join(scores, " + "), "NULL")+")::float8", "("+cmp.Or(distance, "NULL")+")::float8")
	s.SQL = "SELECT " + joinWithCommas(selected) + " FROM " + sql.QuoteName(c.Schema) + "." + sql.QuoteName(c.Name)
	if len(conditions) > 0 {
		s.SQL += " WHERE " + strings.Join(conditions, " AND ")
	}
	s.SQL += fmt.Sprintf(" ORDER BY %s LIMIT %d", order, s.limit)
	return s, nil
}

func (s *Statement) checkSearch(q *rpcclient.SearchQuery) error {
	op := s.op
	switch {
	case q == nil || q.Text == "" && len(q.Vector) == 0:
		return invalidParameterError("a search needs a text, a vector or both")
	case len(op.Key)+len(op.IfMatch)+len(op.Document)+len(op.Cursor) > 0 || op.IfAbsent:
		return invalidParameterError("a search takes no key, document, ETag or cursor")
	case s.limit < 1 || s.limit > maxLimit:
		return invalidParameterError("the limit must be between 1 and %d", maxLimit)
	case q.Text == "" && len(q.TextColumns) > 0:
		return invalidParameterError("the search names text columns, but has no text")
	case len(q.Vector) == 0 && q.VectorColumn+q.Metric != "":
		return invalidParameterError("the search names a vector column or a metric, but has no vector")
	}
	for _, text := range slices.Concat(q.TextColumns, q.Fields, []string{q.Text, q.VectorColumn, q.Metric, q.Filter}) {
		if err := value.CheckText(text); err != nil {
			return err
		}
	}
	return nil
}

func (s *Statement) columnNamed(name string) (*catalog.Column, error) {
	if c := s.coll.ColumnNamed(name); c != nil && c.State == catalog.Public {
		return c, nil
	}
	return nil, dberr.New(dberr.UndefinedColumn, "column \"%.200s\" of relation \"%s\" does not exist", name, s.coll.Name)
}

func isVector(c *catalog.Column) bool {
	return c.Type.Kind == value.Vector || c.Type.Kind == value.HalfVec
}

// chooseFields sets the columns of the documents and of the key, and returns their quoted names.
func (s *Statement) chooseFields(fields []string) (names []string, err error) {
	for _, name := range fields {
		c, err := s.columnNamed(name)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(s.columns, c) {
			s.columns = append(s.columns, c)
		}
	}
	for i := range s.coll.Columns {
		if c := &s.coll.Columns[i]; len(fields) == 0 && c.State == catalog.Public && !isVector(c) && c.Type.Kind != value.TSVector {
			s.columns = append(s.columns, c)
		}
	}
	for _, c := range s.columns {
		names = append(names, sql.QuoteName(c.Name))
	}
	for _, id := range s.coll.PrimaryKey {
		if c := s.coll.Column(id); c != nil && !s.coll.HiddenKey {
			s.keyAt, names = append(s.keyAt, len(names)), append(names, sql.QuoteName(c.Name))
		}
	}
	return names, nil
}

// indexedParts calls visit for each column of each usable index that covers all rows.
func (s *Statement) indexedParts(visit func(x *catalog.Index, part int, c *catalog.Column)) {
	for i := range s.coll.Indexes {
		x := &s.coll.Indexes[i]
		for part := range x.Parts {
			if c := s.coll.Column(x.Parts[part].Column); c != nil && x.State == catalog.Public && x.Where == nil {
				visit(x, part, c)
			}
		}
	}
}

// scoreSQL returns a call of search for each text column, or nil if the query has no text.
func (s *Statement) scoreSQL(q *rpcclient.SearchQuery) (scores []string, err error) {
	if q.Text == "" {
		return nil, nil
	}
	names := slices.Clone(q.TextColumns)
	s.indexedParts(func(x *catalog.Index, _ int, c *catalog.Column) {
		if len(q.TextColumns) == 0 && x.Method == "search" {
			names = append(names, c.Name)
		}
	})
	slices.Sort(names)
	switch names = slices.Compact(names); {
	case len(names) == 0:
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "\"%s\" has no search index on a column", s.coll.Name).
			WithHint("Create one with CREATE INDEX ON %s USING search (column).", sql.QuoteName(s.coll.Name))
	case len(names) > maxTextColumns:
		return nil, invalidParameterError("a search can rank by at most %d text columns", maxTextColumns)
	}
	text := s.addValue(value.NewText(q.Text))
	for _, name := range names {
		if _, err := s.columnNamed(name); err != nil {
			return nil, err
		}
		scores = append(scores, "search("+sql.QuoteName(name)+", "+text+"::text)")
	}
	return scores, nil
}

// addValue adds a parameter that needs no conversion, and returns its name. All such parameters must
// be added before any other.
func (s *Statement) addValue(v value.Value) string {
	s.values = append(s.values, v)
	return s.addParam(value.Node{})
}

// distanceSQL returns the distance from the query's vector, or "" if the query has none.
func (s *Statement) distanceSQL(q *rpcclient.SearchQuery) (string, error) {
	if len(q.Vector) == 0 {
		return "", nil
	}
	vector, err := value.CheckVector(value.NewVector(q.Vector))
	if err != nil {
		return "", err
	}
	c, err := s.vectorColumn(q.VectorColumn)
	if err != nil {
		return "", err
	}
	chosen := slices.IndexFunc(metrics, func(m metric) bool { return m.name == q.Metric || q.Metric == "" && s.isIndexed(c, m) })
	if chosen < 0 && q.Metric != "" {
		return "", invalidParameterError("unknown metric \"%.200s\": use cosine, l2, inner_product or l1", q.Metric)
	}
	return fmt.Sprintf("%s %s %s::vector::%s", sql.QuoteName(c.Name), metrics[max(chosen, 0)].operator, s.addValue(vector), c.Type.Kind), nil
}

// vectorColumn returns the named column, or the only vector column if name is empty.
func (s *Statement) vectorColumn(name string) (found *catalog.Column, err error) {
	if name != "" {
		if found, err = s.columnNamed(name); err == nil && !isVector(found) {
			return nil, dberr.New(dberr.DatatypeMismatch, "column \"%s\" is of type %s, not vector or halfvec", name, value.FormatType(found.Type))
		}
		return found, err
	}
	for i := range s.coll.Columns {
		if c := &s.coll.Columns[i]; c.State == catalog.Public && isVector(c) {
			if found != nil {
				return nil, invalidParameterError("\"%s\" has several vector columns, so the search must name one", s.coll.Name)
			}
			found = c
		}
	}
	if found == nil {
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "\"%s\" has no vector column", s.coll.Name)
	}
	return found, nil
}

// isIndexed reports whether an index orders the rows by a column's distance in the given metric.
func (s *Statement) isIndexed(c *catalog.Column, m metric) (found bool) {
	operator, err := expr.ResolveOperator(m.operator, c.Type, c.Type)
	s.indexedParts(func(x *catalog.Index, part int, indexed *catalog.Column) {
		k, ok := index.As[kind.Ordering](x)
		found = found || err == nil && ok && indexed == c && k.Orders(x, kind.Operator{Part: part, Func: operator.Func.ID}, false)
	})
	return found
}
