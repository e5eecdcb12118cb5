package planner

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/settings"
	"nodedb.internal/gateway-svc/internal/sql/ast"
	"nodedb.internal/gateway-svc/internal/sql/format"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index"
	"nodedb.internal/services/sql/value"
)

// PostgreSQL's storage parameters, compression methods and replica identities have no effect in
// NodeDB. They are still checked, so that a schema that works here also works in PostgreSQL.

// storageParameter describes the values that a storage parameter accepts.
type storageParameter struct {
	kind      parameterKind
	low, high float64 // for numbers
}

// parameterKind is the word that error messages use for the type of a parameter.
type parameterKind string

const (
	integerParameter parameterKind = "integer"
	realParameter    parameterKind = "floating point"
	booleanParameter parameterKind = "boolean"
	enumParameter    parameterKind = "enum" // a Boolean value or "auto"
)

var tableParameters = map[string]storageParameter{
	"autovacuum_analyze_scale_factor":       {realParameter, 0, 100},
	"autovacuum_analyze_threshold":          {integerParameter, 0, math.MaxInt32},
	"autovacuum_enabled":                    {kind: booleanParameter},
	"autovacuum_freeze_max_age":             {integerParameter, 1e5, 2e9},
	"autovacuum_freeze_min_age":             {integerParameter, 0, 1e9},
	"autovacuum_freeze_table_age":           {integerParameter, 0, 2e9},
	"autovacuum_multixact_freeze_max_age":   {integerParameter, 1e4, 2e9},
	"autovacuum_multixact_freeze_min_age":   {integerParameter, 0, 1e9},
	"autovacuum_multixact_freeze_table_age": {integerParameter, 0, 2e9},
	"autovacuum_vacuum_cost_delay":          {realParameter, 0, 100},
	"autovacuum_vacuum_cost_limit":          {integerParameter, 1, 1e4},
	"autovacuum_vacuum_insert_scale_factor": {realParameter, 0, 100},
	"autovacuum_vacuum_insert_threshold":    {integerParameter, -1, math.MaxInt32},
	"autovacuum_vacuum_scale_factor":        {realParameter, 0, 100},
	"autovacuum_vacuum_threshold":           {integerParameter, 0, math.MaxInt32},
	"fillfactor":                            {integerParameter, 10, 100},
	"log_autovacuum_min_duration":           {integerParameter, -1, math.MaxInt32},
	"oids":                                  {kind: booleanParameter},
	"parallel_workers":                      {integerParameter, 0, 1024},
	"toast_tuple_target":                    {integerParameter, 128, 8160},
	"user_catalog_table":                    {kind: booleanParameter},
	"vacuum_index_cleanup":                  {kind: enumParameter},
	"vacuum_truncate":                       {kind: booleanParameter},
}

var indexParameters = map[string]storageParameter{
	"deduplicate_items":                 {kind: booleanParameter},
	"fillfactor":                        {integerParameter, 10, 100},
	"vacuum_cleanup_index_scale_factor": {realParameter, 0, 1e10},
}

// checkTableParameter checks a storage parameter of a table or a materialized view.
func checkTableParameter(o *ast.Option) error {
	if o.Namespace == "toast" {
		return checkStorageParameter(tableParameters, &ast.Option{Name: o.Name, Value: o.Value})
	}
	return checkStorageParameter(tableParameters, o)
}

// checkAlterParameter checks a parameter of ALTER TABLE ... SET.
func checkAlterParameter(o *ast.Option) error {
	if o.Namespace == "" && o.Name == changesParameter {
		return checkStorageParameter(map[string]storageParameter{changesParameter: {kind: booleanParameter}}, o)
	}
	return checkTableParameter(o)
}

// checkIndexParameters checks the storage parameters of the default index kind. Other kinds check
// their own options when they define an index.
func checkIndexParameters(method string, options []ast.Option) error {
	if k, err := index.Of(method); err != nil || k != index.Kinds[0] {
		return err
	}
	for i := range options {
		if err := checkStorageParameter(indexParameters, &options[i]); err != nil {
			return err
		}
	}
	return nil
}

// classParameters lists the options of PostgreSQL's GiST operator classes. They have no effect here.
var classParameters = map[string]storageParameter{"siglen": {kind: integerParameter, low: 1, high: 2024}}

// checkClassParameters checks the options of the operator class of an index part.
func checkClassParameters(method string, p *ast.IndexPart) error {
	for i := range p.OpOptions {
		o := &p.OpOptions[i]
		if method != "gist" {
			return dberr.New(dberr.InvalidParameterValue, "operator class %s has no options", p.OpClass.Name)
		}
		if err := checkStorageParameter(classParameters, o); err != nil {
			return err
		}
		if i > 0 { // There is only one valid option.
			return dberr.New(dberr.InvalidParameterValue, "parameter \"%s\" specified more than once", o.Name)
		}
	}
	return nil
}

func checkStorageParameter(known map[string]storageParameter, o *ast.Option) error {
	p, ok := known[o.Name]
	switch {
	case o.Namespace != "":
		return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter namespace \"%s\"", o.Namespace)
	case !ok:
		return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", o.Name)
	}
	text := optionText(o)
	if p.kind == booleanParameter || p.kind == enumParameter {
		_, ok = settings.Bool(text)
		ok = ok || p.kind == enumParameter && strings.EqualFold(text, "auto")
	} else {
		n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		ok = err == nil && !math.IsNaN(n)
		if ok && (n < p.low || n > p.high) {
			return dberr.New(dberr.InvalidParameterValue, "value %s out of bounds for option \"%s\"", text, o.Name).
				WithDetail("Valid values are between \"%.0f\" and \"%.0f\".", p.low, p.high)
		}
	}
	if !ok {
		return dberr.New(dberr.InvalidParameterValue, "invalid value for %s option \"%s\": %s", p.kind, o.Name, text)
	}
	return nil
}

// optionText returns the value of an option without quotes. An option without a value is true.
func optionText(o *ast.Option) string {
	if o.Value == nil {
		return "true"
	}
	if l, ok := o.Value.(*ast.Literal); ok && l.Kind == ast.StringLiteral {
		return l.Text
	}
	return format.Expr(o.Value)
}

// checkColumnStorage checks the STORAGE and COMPRESSION clauses of a column of type t.
func checkColumnStorage(d *ast.ColumnDef, t value.Type) error {
	fixedSize := t.Size() > 0
	switch {
	case !slices.Contains([]string{"", "default", "plain", "main", "external", "extended"}, d.Storage):
		return dberr.New(dberr.InvalidParameterValue, "invalid storage type \"%s\"", d.Storage)
	case fixedSize && d.Storage != "" && d.Storage != "default" && d.Storage != "plain":
		return dberr.New(dberr.FeatureNotSupported, "column data type %s can only have storage PLAIN", value.FormatType(t))
	case d.Compression == "" || strings.EqualFold(d.Compression, "default"):
		return nil
	case fixedSize:
		return dberr.New(dberr.FeatureNotSupported, "column data type %s does not support compression", value.FormatType(t))
	case d.Compression != "pglz" && d.Compression != "lz4":
		return dberr.New(dberr.InvalidParameterValue, "invalid compression method \"%s\"", d.Compression)
	}
	return nil
}

// checkReplicaIdentity checks REPLICA IDENTITY USING INDEX. The name is empty for the other forms.
func checkReplicaIdentity(c *catalog.Collection, name string) error {
	if name == "" || name == c.PrimaryKeyName && !c.HiddenKey {
		return nil
	}
	x := c.IndexNamed(name)
	switch {
	case x == nil:
		return dberr.New(dberr.UndefinedObject, "index \"%s\" for table \"%s\" does not exist", name, c.Name)
	case !x.Unique:
		return dberr.New(dberr.WrongObjectType, "cannot use non-unique index \"%s\" as replica identity", name)
	case x.Deferrable:
		return dberr.New(dberr.FeatureNotSupported, "cannot use non-immediate index \"%s\" as replica identity", name)
	case slices.ContainsFunc(x.Parts, func(p catalog.IndexPart) bool { return p.Expr != nil }):
		return dberr.New(dberr.FeatureNotSupported, "cannot use expression index \"%s\" as replica identity", name)
	case x.Where != nil:
		return dberr.New(dberr.FeatureNotSupported, "cannot use partial index \"%s\" as replica identity", name)
	}
	for _, p := range x.Parts {
		if col := c.Column(p.Column); !col.NotNull {
			return dberr.New(dberr.WrongObjectType, "index \"%s\" cannot be used as replica identity because column \"%s\" is nullable", name, col.Name)
		}
	}
	return nil
}
