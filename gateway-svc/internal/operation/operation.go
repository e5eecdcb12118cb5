// Package operation translates document operations, such as get, put and search, into SQL
// statements, and converts the resulting rows to documents.
//
// The generated SQL contains only names from the catalog. All client input is passed as parameters.
// The plan can therefore be cached, and constraints, indexes, locks and retries work as they do for
// SQL. A document has one field per column. In a schemaless collection, the fields of the column
// doc appear in place of that column.
package operation

import (
	"cmp"
	"slices"
	"strconv"

	"nodedb.internal/gateway-svc/internal/engine"
	"nodedb.internal/gateway-svc/internal/engine/engines"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/json"
	"nodedb.internal/services/sql/value"
)

// The default and maximum number of rows in a page.
const (
	defaultLimit = 100
	maxLimit     = 1000
)

// Statement is an operation on one version of a collection.
type Statement struct {
	// SQL returns all columns and the row's ETag, unless it is a delete.
	SQL string

	op      *rpcclient.Operation
	coll    *catalog.Collection
	byKey   engine.KeyAccess // nil unless SQL reaches rows only by key
	columns []*catalog.Column
	keyAt   []int           // positions of the key in columns
	rest    *catalog.Column // column that holds the remaining fields of a schemaless document
	doc     value.Node
	limit   int
	skipped int           // the neighbors that earlier pages have returned
	key     []string      // values of the first parameters, which hold the key
	args    []value.Node  // the remaining parameters
	values  []value.Value // the first of args, for a search, which has no key
	locks   bool          // it reads a row and then writes it, and byKey must lock the key
}

// New returns the statement that executes op on c.
func New(op *rpcclient.Operation, c *catalog.Collection) (*Statement, error) {
	if op.Verb.Traverses() {
		return newTraversal(op, c)
	}
	e := engines.Of(c)
	if err := e.CheckUse(c, engine.DocumentOperation); err != nil {
		return nil, err
	}
	if op.Verb == rpcclient.Search {
		return newSearch(op, c)
	}
	byKey, _ := e.(engine.KeyAccess)
	if c.HiddenKey || len(c.PrimaryKey) == 0 || !c.Engine.Has(catalog.Updates) && byKey == nil {
		return nil, dberr.New(dberr.ObjectNotInPrerequisiteState, "\"%s\" has no primary key", c.Name).WithHint("Use SQL.")
	}
	s := &Statement{op: op, coll: c, byKey: byKey, key: op.Key, limit: cmp.Or(op.Limit, defaultLimit)}
	for i := range c.Columns {
		if c.Columns[i].State == catalog.Public {
			s.columns = append(s.columns, &c.Columns[i])
		}
	}
	for _, id := range c.PrimaryKey {
		s.keyAt = append(s.keyAt, slices.Index(s.columns, c.Column(id)))
	}
	if doc := c.ColumnNamed("doc"); c.Schemaless && doc != nil && doc.Type.Kind == value.JSONB {
		s.rest = doc
	}
	err := s.checkArguments()
	if err == nil {
		s.SQL, err = s.generateSQL()
	}
	return s, err
}

func invalidParameterError(format string, args ...any) error {
	return dberr.New(dberr.InvalidParameterValue, format, args...)
}

// checkArguments rejects arguments that do not fit the verb, and parses the document and the cursor.
func (s *Statement) checkArguments() (err error) {
	op := s.op
	keyless := op.Verb == rpcclient.Insert || op.Verb == rpcclient.List
	stores := op.Writes() && op.Verb != rpcclient.Delete
	switch {
	case op.Verb.String() == "":
		return invalidParameterError("unknown operation")
	case keyless && len(op.Key)+len(op.IfMatch) > 0:
		return invalidParameterError("%s takes neither a key nor an ETag", op.Verb)
	case !keyless && len(op.Key) != len(s.keyAt):
		return invalidParameterError("the key of \"%s\" has %d parts, not %d", s.coll.Name, len(s.keyAt), len(op.Key))
	case op.IfAbsent && (op.Verb != rpcclient.Put || len(op.IfMatch) > 0):
		return invalidParameterError("only a put without an ETag can require that the key is absent")
	case !stores && op.Document != "":
		return invalidParameterError("%s takes no document", op.Verb)
	case s.limit < 1 || s.limit > maxLimit:
		return invalidParameterError("the limit must be between 1 and %d", maxLimit)
	case op.Verb == rpcclient.List && op.Cursor != "":
		if s.key = keyOfCursor(op.Cursor); len(s.key) != len(s.keyAt) {
			return invalidParameterError("invalid cursor for \"%s\"", s.coll.Name)
		}
	}
	for _, text := range slices.Concat(s.key, op.IfMatch, []string{op.Document}) {
		if err := value.CheckText(text); err != nil {
			return err
		}
	}
	if !stores {
		return nil
	}
	doc, err := value.ParseJSON(op.Document)
	if err != nil {
		return err
	}
	if s.doc = value.JSONRoot(doc); s.doc.Kind() != value.NodeObject {
		return invalidParameterError("a document must be a JSON object")
	}
	return nil
}

// addParam adds a parameter and returns its name.
func (s *Statement) addParam(n value.Node) string {
	s.args = append(s.args, n)
	return "$" + strconv.Itoa(len(s.key)+len(s.args))
}

// Params returns the parameter values, converted to the types that the plan expects.
func (s *Statement) Params(types []value.Type, env *value.Env) (params []value.Value, err error) {
	params = make([]value.Value, len(s.key)+len(s.args))
	for i := range params {
		if i < len(s.values) {
			params[i] = s.values[i]
		} else if i >= len(s.key) {
			params[i], err = json.FromNode(s.args[i-len(s.key)], types[i].Bare(), env)
		} else {
			params[i], err = s.keyPart(i, types[i].Bare(), env)
		}
		if err != nil {
			return nil, err
		}
	}
	return params, nil
}

// keyPart parses one column of the key. If the document also has that field, the values must be
// equal.
func (s *Statement) keyPart(i int, t value.Type, env *value.Env) (value.Value, error) {
	v, err := value.Parse(t, s.key[i], env)
	if err != nil || !s.doc.Exists() {
		return v, err
	}
	name := s.columns[s.keyAt[i]].Name
	if !s.doc.Field(name).Exists() {
		return v, nil
	}
	again, err := json.FromNode(s.doc.Field(name), t, env)
	if err == nil && (again.IsNull() || !value.Equal(v, again)) {
		err = invalidParameterError("field \"%s\" of the document differs from its key", name)
	}
	return v, err
}
