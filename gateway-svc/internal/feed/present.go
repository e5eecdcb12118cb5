package feed

import (
	"slices"
	"strings"

	"nodedb.internal/gateway-svc/internal/physical"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/base/tso"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
	"nodedb.internal/services/sql/expr"
	"nodedb.internal/services/sql/value"
)

// presenter turns changes into the events that a selection lets its role see.
type presenter struct {
	sel     *physical.ChangeSelection
	tables  map[catalog.ID]*physical.SelectedTable // by log
	views   map[*Layout]*layoutView
	slab    valueSlab
	json    value.JSONBuilder
	scratch []value.Value
}

// layoutView applies a SelectedTable, which describes the table as it is now, to rows in one layout.
type layoutView struct {
	*physical.SelectedTable
	layout *Layout
	name   value.Value
	env    value.Env
	// hidden is set if the role may see no row in this layout.
	hidden bool
	// shown and key hold the positions in an image of the columns that events contain.
	shown, key []int
	// source has the position in an image of each of Columns, or -1 if the column has the value in absent.
	source []int
	absent []value.Value
	types  []value.Type
	row    value.Batch // the image over which expressions are being evaluated
}

func (p *presenter) use(sel *physical.ChangeSelection) {
	p.sel, p.tables, p.views = sel, make(map[catalog.ID]*physical.SelectedTable, len(sel.Tables)), map[*Layout]*layoutView{}
	for _, t := range sel.Tables {
		p.tables[t.Log.ID] = t
	}
}

// viewOf returns the view for the table and the layout of a change, or nil if the table is not selected.
func (p *presenter) viewOf(c *expr.Ctx, ch *Change) (*layoutView, error) {
	if v := p.views[ch.Layout]; v != nil {
		return v, nil
	}
	t, l := p.tables[ch.Log], ch.Layout
	if t == nil {
		return nil, nil
	}
	v := &layoutView{SelectedTable: t, layout: l, name: value.NewText(l.Table.Schema + "." + l.Table.Name), env: *c.TextEnv()}
	v.env.Types = t.Log.WithOldTypes(p.sel.Snapshot)
	// A position contains the primary key, so the role must be allowed to see an earlier key too.
	v.hidden = t.RowsHidden || slices.ContainsFunc(l.Table.PrimaryKey, func(id uint32) bool { return slices.Contains(t.HiddenKeyColumns, id) })
	for _, col := range t.Columns {
		at, absent := l.indexOf(col.ID), value.Value{}
		if at >= 0 && (len(t.Shown) == 0 || slices.Contains(t.Shown, col.ID)) {
			v.shown = append(v.shown, at)
		}
		known := at >= 0 && l.types[at].Bare() == col.Type.Bare()
		if at < 0 && t.Table != nil && t.Table.ID == ch.Position.Collection() { // The column was added without a rewrite.
			var err error
			if absent, err = missingValue(&col); err != nil {
				return nil, err
			}
		} else if !known {
			at, v.hidden = -1, v.hidden || slices.Contains(t.PolicyColumns, col.ID)
		}
		v.source, v.absent, v.types = append(v.source, at), append(v.absent, absent), append(v.types, col.Type)
	}
	for _, id := range l.Table.PrimaryKey {
		if slices.ContainsFunc(t.Columns, func(col catalog.Column) bool { return col.ID == id }) {
			v.key = append(v.key, l.indexOf(id))
		}
	}
	if !ch.Op.IsMarker() { // The position of a marker does not always name the collection of its layout.
		p.views[l] = v
	}
	return v, nil
}

// present returns the row of the event for a change, or nil if the role sees none.
func (p *presenter) present(c *expr.Ctx, ch *Change) ([]value.Value, error) {
	if p.sel.Topic != nil {
		return p.presentMessage(ch)
	}
	if ch.Op == Raw {
		return nil, nil
	}
	v, err := p.viewOf(c, ch)
	switch {
	case v == nil || err != nil:
		return nil, err
	case ch.Op.IsMarker():
		return p.presentMarker(v, ch)
	case v.hidden:
		return nil, nil
	}
	if err := ch.decode(&p.slab); err != nil {
		return nil, err
	}
	before, err := p.presentImage(c, v, ch.Before)
	if err != nil {
		return nil, err
	}
	after, err := p.presentImage(c, v, ch.After)
	if err != nil {
		return nil, err
	}
	// A row that enters or leaves what the role sees is an insert or a delete.
	op, image := ch.Op, ch.After
	if after.IsNull() {
		op, image = Delete, ch.Before
	} else if before.IsNull() && op == Update {
		op = Insert
	}
	if before.IsNull() && after.IsNull() || !p.wants(op) || p.sel.Live && before.Str() == after.Str() {
		return nil, nil
	}
	key, err := p.presentKey(v, ch, image)
	if !p.sel.Live {
		return p.streamRow(v, ch, op, key, before, after), err
	}
	if op == Delete {
		after = before
	}
	return append(p.slab.take(len(physical.LiveColumns))[:0], value.NewText(LivePosition(p.sel, ch.Position)), value.NewText(op.String()), key, after), err
}

// wants reports whether the source delivers events of a kind.
func (p *presenter) wants(op Op) bool {
	switch op {
	case Insert:
		return p.sel.Operations&catalog.InsertEvent != 0
	case Update:
		return p.sel.Operations&catalog.UpdateEvent != 0
	case Delete:
		return p.sel.Operations&catalog.DeleteEvent != 0
	case Truncate:
		return p.sel.Operations&catalog.TruncateEvent != 0
	}
	return true
}

// newRow returns a row of n columns, with the first three that streams and topics have in common.
func (p *presenter) newRow(n int, position change.Position) []value.Value {
	return append(p.slab.take(n)[:0], value.NewText(position.String()), value.NewInt(value.Int4, 0), commitTime(position))
}

func commitTime(p change.Position) value.Value {
	return value.NewInt(value.Timestamptz, int64(p.Timestamp()/tso.Step))
}

func (p *presenter) streamRow(v *layoutView, ch *Change, op Op, key, before, after value.Value) []value.Value {
	return append(p.newRow(len(StreamColumns), ch.Position), v.name, value.NewText(op.String()), key, before, after)
}

// ProgressRow returns a row with StreamColumns that only reports a position.
func ProgressRow(p change.Position) []value.Value {
	return []value.Value{value.NewText(p.String()), value.NewInt(value.Int4, 0), commitTime(p), {}, value.NewText("progress"), {}, {}, {}}
}

var (
	messageColumns = []uint32{catalog.MessageKeyColumn, catalog.PayloadColumn}
	messageTypes   = []value.Type{value.Of(value.Text), value.Of(value.Text)}
)

func (p *presenter) presentMessage(ch *Change) ([]value.Value, error) {
	row := append(p.newRow(len(TopicColumns), ch.Position), value.Value{}, value.Value{})
	return row, value.DecodeTuple(ch.Record.After, messageColumns, messageTypes, row[len(row)-len(messageColumns):])
}

// presentMarker returns the event for DDL. If the DDL may have changed the columns, the event lists them.
func (p *presenter) presentMarker(v *layoutView, ch *Change) (_ []value.Value, err error) {
	if p.sel.Live || !p.wants(ch.Op) || v.RowsHidden && ch.Op != Drop {
		return nil, nil
	}
	var after value.Value
	if b := &p.json; ch.Op == Schema || ch.Op == Rewrite {
		b.BeginObject()
		b.Key("columns")
		b.BeginArray()
		for _, at := range v.shown {
			b.BeginObject()
			b.Key("name")
			b.Str(v.layout.Columns[at].Name)
			b.Key("type")
			b.Str(value.Reveal(value.FormatType(v.layout.types[at]), v.env.Types))
			b.End()
		}
		b.End()
		b.End()
		after, err = b.Done()
	}
	return p.streamRow(v, ch, ch.Op, value.Value{}, value.Value{}, after), err
}

// presentImage returns an image as a JSON object. It returns NULL if there is no image, or if the row
// policies or the filter reject it.
func (p *presenter) presentImage(c *expr.Ctx, v *layoutView, image []value.Value) (value.Value, error) {
	if image == nil {
		return value.Value{}, nil
	}
	if v.Policy != nil || v.Where != nil || p.sel.Live {
		if ok, err := p.admit(c, v, image); !ok {
			return value.Value{}, err
		}
	}
	if !p.sel.Live {
		return p.object(v, v.shown, image)
	}
	p.json.BeginObject()
	for i := range v.Targets {
		x, err := v.Targets[i].Eval(c, &v.row, 0)
		if err != nil {
			return value.Value{}, err
		}
		p.addField(v.Names[i], x, &v.env)
	}
	p.json.End()
	return p.json.Done()
}

// admit loads an image into v.row, and reports whether it passes the row policies and then the filter.
func (p *presenter) admit(c *expr.Ctx, v *layoutView, image []value.Value) (bool, error) {
	p.scratch = append(p.scratch[:0], v.absent...)
	for i, at := range v.source {
		if at >= 0 {
			p.scratch[i] = image[at]
		}
	}
	v.row.Reset(v.types)
	v.row.AppendRow(p.scratch)
	if v.Policy != nil {
		ok, err := v.Policy.Eval(c, &v.row, 0)
		if isAboutValues(err) {
			return false, nil
		} else if err != nil || !ok.IsTrue() {
			return false, err
		}
	}
	if v.Where == nil {
		return true, nil
	}
	ok, err := v.Where.Eval(c, &v.row, 0)
	if err != nil && v.WhereHidden { // The error could quote a value.
		err = dberr.New(dberr.CodeOf(err), "the row filter of the change stream has failed for a row of table %s", v.name.Str()).
			WithHint("A role that may read the columns of the filter gets the full error.")
	}
	return err == nil && ok.IsTrue(), err
}

// isAboutValues reports whether an error of a policy is caused by the values of a row. Such a row is hidden,
// because the error could quote it, and would stop the reader forever.
func isAboutValues(err error) bool {
	if err == nil {
		return false
	}
	state := dberr.CodeOf(err).SQLState()
	return strings.HasPrefix(state, "21") || strings.HasPrefix(state, "22") || strings.HasPrefix(state, "23") || strings.HasPrefix(state, "P0")
}

// presentKey returns the primary key as a JSON object. A table without one has a hidden row ID.
func (p *presenter) presentKey(v *layoutView, ch *Change, image []value.Value) (value.Value, error) {
	if !v.layout.Table.HiddenKey {
		return p.object(v, v.key, image)
	}
	id, _, err := value.DecodeKey(value.Of(value.Int8), ch.Position.Key(), false, false)
	if err != nil {
		return value.Value{}, err
	}
	p.json.BeginObject()
	p.addField("rowid", id, nil)
	p.json.End()
	return p.json.Done()
}

// object returns some columns of an image as a JSON object.
func (p *presenter) object(v *layoutView, columns []int, image []value.Value) (value.Value, error) {
	p.json.BeginObject()
	for _, at := range columns {
		p.addField(v.layout.Columns[at].Name, image[at], &v.env)
	}
	p.json.End()
	return p.json.Done()
}

// addField adds a field to the open JSON object. A value that jsonb cannot represent becomes a string,
// because an error would stop the reader forever.
func (p *presenter) addField(name string, v value.Value, env *value.Env) {
	b := &p.json
	b.Key(name)
	switch v.Kind() {
	case value.Null:
		b.Null()
	case value.Int2, value.Int4, value.Int8:
		b.Int(v.Int())
	case value.Text:
		b.Str(v.Str())
	default:
		if j, err := value.ToJSON(v, env); err == nil {
			b.Node(value.JSONRoot(j))
		} else {
			b.Str(value.TextOf(v, env))
		}
	}
}
