package trigger

import (
	"slices"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/textsearch"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
)

// updateVector implements tsvector_update_trigger, whose second argument names a configuration.
func updateVector(c *expr.Ctx, d *fn.TriggerData) ([]value.Value, error) {
	return setVectorColumn(c, d, func(name string) (*fulltext.Config, error) {
		if !strings.Contains(name, ".") { // The result must not depend on the search path.
			return nil, dberr.New(dberr.InvalidParameterValue, "text search configuration name \"%s\" must be schema-qualified", name)
		}
		return fulltext.ConfigNamed(name)
	})
}

// updateVectorByColumn implements tsvector_update_trigger_column, whose second argument names the column
// that holds the configuration.
func updateVectorByColumn(c *expr.Ctx, d *fn.TriggerData) ([]value.Value, error) {
	return setVectorColumn(c, d, func(name string) (*fulltext.Config, error) {
		switch at := columnNamed(d, name); {
		case at < 0:
			return nil, dberr.New(dberr.UndefinedColumn, "configuration column \"%s\" does not exist", name)
		case d.Columns[at].Type.Kind != value.Regconfig:
			return nil, dberr.New(dberr.DatatypeMismatch, "column \"%s\" is not of regconfig type", name)
		case d.New[at].IsNull():
			return nil, dberr.New(dberr.NullValueNotAllowed, "configuration column \"%s\" must not be null", name)
		default:
			return fulltext.ConfigByOID(uint32(d.New[at].Int()))
		}
	})
}

// setVectorColumn computes the tsvector column that the first argument names from the text columns that
// follow the second argument.
func setVectorColumn(c *expr.Ctx, d *fn.TriggerData, configOf func(argument string) (*fulltext.Config, error)) ([]value.Value, error) {
	switch {
	case d.When != string(catalog.BeforeTrigger) || d.New == nil:
		return nil, dberr.New(dberr.TriggerProtocolViolated, "tsvector_update_trigger: must be fired for each row before INSERT or UPDATE")
	case len(d.Args) < 3:
		return nil, dberr.New(dberr.TriggerProtocolViolated, "tsvector_update_trigger: arguments must be tsvector_field, ts_config, text_field1, ...")
	}
	target := columnNamed(d, d.Args[0])
	if target < 0 {
		return nil, dberr.New(dberr.UndefinedColumn, "tsvector column \"%s\" does not exist", d.Args[0])
	}
	if d.Columns[target].Type.Kind != value.TSVector {
		return nil, dberr.New(dberr.DatatypeMismatch, "column \"%s\" is not of tsvector type", d.Args[0])
	}
	config, err := configOf(d.Args[1])
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, name := range d.Args[2:] {
		switch at := columnNamed(d, name); {
		case at < 0:
			return nil, dberr.New(dberr.UndefinedColumn, "column \"%s\" does not exist", name)
		case d.Columns[at].Type.Kind != value.Text && d.Columns[at].Type.Kind != value.Varchar:
			return nil, dberr.New(dberr.DatatypeMismatch, "column \"%s\" is not of a character type", name)
		case !d.New[at].IsNull():
			texts = append(texts, d.New[at].Str())
		}
	}
	row := slices.Clone(d.New)
	row[target], err = textsearch.VectorOfTexts(c, config, texts)
	return row, err
}
