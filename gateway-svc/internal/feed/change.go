package feed

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/value"
)

// Op says what a Change describes.
type Op uint8

// The markers are listed in the order in which they appear if one commit has several for a collection.
// Their values are part of positions, and must not change.
const (
	Truncate Op = iota + 1
	Rewrite
	Schema
	Drop
	Insert
	Update
	Delete
	// Read is a row of a snapshot.
	Read
	// Raw is a record of a topic or a time series, whose images the caller decodes.
	Raw
)

var opNames = [...]string{
	Truncate: "truncate", Rewrite: "rewrite", Schema: "schema", Drop: "drop",
	Insert: "insert", Update: "update", Delete: "delete", Read: "read", Raw: "raw",
}

// String returns the name that clients see.
func (o Op) String() string { return opNames[o] }

// IsMarker reports whether o stands for DDL.
func (o Op) IsMarker() bool { return o <= Drop }

func opOf(class change.Class) Op {
	switch class {
	case change.Insert:
		return Insert
	case change.Update, change.KeyUpdate:
		return Update
	case change.Delete:
		return Delete
	case change.Snapshot:
		return Read
	}
	return Raw
}

// Change is a decoded record or a marker.
type Change struct {
	// Record has only Log, Position and Class if the change is a marker.
	*change.Record
	Op Op
	// Layout describes the table as it was when the row was written, or after the DDL of a marker. It
	// is nil if Op is Raw.
	Layout *Layout
	// Before and After have a value for each of Layout.Columns. They are nil if there is no such image.
	Before, After []value.Value
}

// Layout is the definition of a table at one time.
type Layout struct {
	// Table has the name and the primary key.
	Table   *catalog.Collection
	Columns []catalog.Column

	ids     []uint32
	types   []value.Type
	missing []value.Value // the values of the columns that a tuple lacks
}

func newLayout(table *catalog.Collection) (*Layout, error) {
	l := &Layout{Table: table}
	for _, col := range table.Columns {
		if col.State != catalog.Public {
			continue
		}
		missing, err := missingValue(&col)
		if err != nil {
			return nil, err
		}
		l.Columns, l.ids, l.types, l.missing = append(l.Columns, col), append(l.ids, col.ID), append(l.types, col.Type), append(l.missing, missing)
	}
	return l, nil
}

// missingValue returns a column's value in the rows that were written before it was added.
func missingValue(col *catalog.Column) (value.Value, error) {
	var v [1]value.Value
	if col.Missing != nil {
		if err := value.DecodeTuple(col.Missing, []uint32{1}, []value.Type{col.Type}, v[:]); err != nil {
			return value.Value{}, dberr.Wrap(err, dberr.DataCorrupted, "could not decode the default of column \"%s\"", col.Name)
		}
	}
	return v[0], nil
}

// indexOf returns the position of a column in the layout's images, or -1.
func (l *Layout) indexOf(column uint32) int { return slices.Index(l.ids, column) }

// Row converts one of the change's images to the public columns of table, which is a later version of
// the change's table. A column that was added since has its default if that was a constant and the table
// was not rewritten, and is otherwise NULL. If the type of a column has changed, its value is converted
// through its text, which can fail.
func (c *Change) Row(image []value.Value, table *catalog.Collection, env *value.Env) (row []value.Value, err error) {
	for i := range table.Columns {
		col := &table.Columns[i]
		if col.State != catalog.Public {
			continue
		}
		var v value.Value
		if at := c.Layout.indexOf(col.ID); at < 0 {
			v, err = missingValue(col)
		} else if v = image[at]; !v.IsNull() && c.Layout.types[at].Bare() != col.Type.Bare() {
			if v, err = value.Parse(col.Type, value.TextOf(v, env), env); err == nil {
				v, err = value.ApplyTypmod(v, col.Type, false)
			}
		}
		if err != nil {
			return nil, err
		}
		row = append(row, v)
	}
	return row, nil
}

// valueSlab allocates many short slices of values at once.
type valueSlab []value.Value

func (s *valueSlab) take(n int) []value.Value {
	if *s == nil || cap(*s)-len(*s) < n {
		const largest = 4096
		*s = make([]value.Value, 0, max(n, min(2*cap(*s), largest), 16))
	}
	*s = (*s)[:len(*s)+n]
	return (*s)[len(*s)-n : len(*s) : len(*s)]
}

// decode fills in the images of a row's change. The values share memory with the record.
func (c *Change) decode(slab *valueSlab) (err error) {
	if c.Op.IsMarker() || c.Op == Raw {
		return nil
	}
	image := func(tuple []byte) ([]value.Value, error) {
		row := slab.take(len(c.Layout.ids))
		copy(row, c.Layout.missing)
		return row, value.DecodeTuple(tuple, c.Layout.ids, c.Layout.types, row)
	}
	if c.Op == Update || c.Op == Delete {
		c.Before, err = image(c.Record.Before)
	}
	if c.Op != Delete && err == nil {
		c.After, err = image(c.Record.After)
	}
	return err
}
