package hnsw

import (
	_ "embed"
	"io"
	"math"
	"strconv"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

// Kind implements kind.Kind for vector indexes.
type Kind struct{}

var _ interface {
	kind.Ordering
	kind.Shadowed
	kind.Configurable
	kind.Tuned
	kind.Extended
	kind.Substituting
} = Kind{}

// substituted is pgvector's other access method. It gets the same graph, which needs no training.
const substituted = "ivfflat"

var names = []string{"hnsw", substituted}

// Names returns the names of the access method.
func (Kind) Names() []string { return names }

//go:embed pg_catalog.txt
var rows string

// Catalog returns the rows of both access methods and of their operator classes.
func (Kind) Catalog() string { return rows }

// ExtensionOf returns the extension of all operator classes.
func (Kind) ExtensionOf(*catalog.IndexPart) string { return "vector" }

// Notice explains what an ivfflat index is.
func (Kind) Notice(x *catalog.Index) string {
	if x.Method != substituted {
		return ""
	}
	return "ivfflat indexes are built as hnsw indexes, so lists and ivfflat.probes have no effect"
}

// Define checks that the index has one part with a fixed number of dimensions, and a fitting
// operator class.
func (Kind) Define(x *catalog.Index) error {
	if len(x.Parts) != 1 {
		return dberr.New(dberr.FeatureNotSupported, "access method \"%s\" does not support multicolumn indexes", x.Method)
	}
	if p := &x.Parts[0]; p.Class == "" && x.Method == substituted && p.Type.Kind == value.Vector {
		p.Class = "vector_l2_ops"
	}
	_, err := configure(x)
	return err
}

// Orders reports whether op is the distance of the index's operator class.
func (Kind) Orders(x *catalog.Index, op kind.Operator, desc bool) bool {
	return !desc && op.Func == classes[x.Parts[0].Class].distance
}

const (
	efSearchSetting = "hnsw.ef_search"
	defaultEfSearch = 40
	maxEf           = 1000
)

// SearchSettings names the settings that Prepare receives.
func (Kind) SearchSettings() []string { return []string{efSearchSetting, "enable_indexscan"} }

// Settings returns pgvector's settings. Only the first has an effect, because a search always
// continues until it has enough rows, and always sorts them.
func (Kind) Settings() []kind.Setting {
	const ignored = "Has no effect. It is accepted for compatibility with pgvector."
	return []kind.Setting{
		{Name: efSearchSetting, Default: strconv.Itoa(defaultEfSearch), Integer: true, Min: 1, Max: maxEf,
			Description: "Sets the number of candidates that a vector search keeps."},
		{Name: "hnsw.iterative_scan", Default: "off", Values: []string{"off", "relaxed_order", "strict_order"}, Description: ignored},
		{Name: "hnsw.max_scan_tuples", Default: "20000", Integer: true, Min: 1, Max: math.MaxInt32, Description: ignored},
		{Name: "hnsw.scan_mem_multiplier", Default: "1", Min: 1, Max: 1000, Description: ignored},
		{Name: "ivfflat.iterative_scan", Default: "off", Values: []string{"off", "relaxed_order"}, Description: ignored},
		{Name: "ivfflat.max_probes", Default: "32768", Integer: true, Min: 1, Max: maxLists, Description: ignored},
		{Name: "ivfflat.probes", Default: "1", Integer: true, Min: 1, Max: maxLists, Description: ignored},
	}
}

// HasShadow is always true.
func (Kind) HasShadow(*catalog.Index) bool { return true }

// CheckRow leaves out NULLs, and vectors of zeros if the distance is cosine, which is NaN for them.
// Such rows sort last.
func (Kind) CheckRow(x *catalog.Index, parts []value.Value) (indexed bool, err error) {
	v, p := parts[0], &x.Parts[0]
	if v.IsNull() {
		return false, nil
	}
	if dims := int(p.Type.Typmod()); v.Kind() != p.Type.Kind || dimsOf(v) != dims {
		return false, dberr.New(dberr.DataException, "expected %d dimensions, not %d", dims, dimsOf(v))
	}
	return classes[p.Class].metric != cosine || vector.Norm(v) != 0, nil
}

// RowMemory returns the size of a node in a large index.
func (Kind) RowMemory(x *catalog.Index, _ []value.Value) int64 {
	c, err := configure(x)
	if err != nil {
		return 0
	}
	return c.nodeBytes(c.recordSize(c.quantize))
}

// NewShadow returns an empty graph.
func (Kind) NewShadow(x *catalog.Index) (kind.Shadow, error) {
	c, err := configure(x)
	if err != nil {
		return nil, err
	}
	return newGraph(c), nil
}

// LoadShadow reads a saved graph.
func (Kind) LoadShadow(x *catalog.Index, r io.Reader) (kind.Shadow, error) {
	c, err := configure(x)
	if err != nil {
		return nil, err
	}
	g := newGraph(c)
	if err := g.load(r); err != nil {
		return nil, err
	}
	return g, nil
}

// dimsOf returns the length of a vector or a bit string.
func dimsOf(v value.Value) int {
	if v.Kind() == value.Bit || v.Kind() == value.Varbit {
		return value.BitLen(v)
	}
	return value.VectorLen(v)
}
