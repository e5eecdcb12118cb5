package hnsw

import (
	"strconv"
	"strings"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/vector"
	"nodedb.internal/services/sql/value"
)

// metric is a way to measure distances.
type metric uint8

const (
	euclidean metric = iota
	innerProduct
	cosine
	taxicab
	hamming
	jaccard
)

// class is an operator class.
type class struct {
	kind     value.Kind
	metric   metric
	distance fn.ID
}

var classes = map[string]class{
	"vector_l2_ops":      {value.Vector, euclidean, vector.L2Distance},
	"vector_ip_ops":      {value.Vector, innerProduct, vector.NegativeInnerProduct},
	"vector_cosine_ops":  {value.Vector, cosine, vector.CosineDistance},
	"vector_l1_ops":      {value.Vector, taxicab, vector.L1Distance},
	"halfvec_l2_ops":     {value.HalfVec, euclidean, vector.HalfL2Distance},
	"halfvec_ip_ops":     {value.HalfVec, innerProduct, vector.HalfNegativeInnerProduct},
	"halfvec_cosine_ops": {value.HalfVec, cosine, vector.HalfCosineDistance},
	"halfvec_l1_ops":     {value.HalfVec, taxicab, vector.HalfL1Distance},
	"bit_hamming_ops":    {value.Bit, hamming, vector.HammingDistance},
	"bit_jaccard_ops":    {value.Bit, jaccard, vector.JaccardDistance},
}

const (
	// maxBits is the length of the longest bit string that can be indexed, as in pgvector.
	maxBits  = 64000
	maxLists = 32768
	// maxUnquantizedDims is the number of dimensions up to which vectors are not quantized by default.
	// With so few, many rows would get the same record, and little memory would be saved.
	maxUnquantizedDims = 32
)

// config is the validated definition of an index.
type config struct {
	class
	dims int
	// m is the number of links that a node can have on an upper layer. Layer 0 allows twice as many.
	m int
	// efConstruction is the number of candidates from which the links of a new node are chosen.
	efConstruction int
	// quantize is set if records have 8 bits per dimension once there are exactRows of them.
	quantize bool
}

func configure(x *catalog.Index) (config, error) {
	p := &x.Parts[0]
	c, known := config{dims: int(p.Type.Typmod()), m: 16, efConstruction: 64}, false
	switch c.class, known = classes[p.Class]; {
	case p.Class == "":
		return c, dberr.New(dberr.UndefinedObject, "data type %s has no default operator class for access method \"%s\"", value.FormatType(p.Type.Bare()), x.Method).
			WithHint("Specify the operator class for the distance that your queries use, such as vector_l2_ops or vector_cosine_ops.")
	case !known:
		return c, dberr.New(dberr.UndefinedObject, "operator class \"%s\" does not exist for access method \"%s\"", p.Class, x.Method)
	case c.kind != p.Type.Kind:
		return c, dberr.New(dberr.DatatypeMismatch, "operator class \"%s\" does not accept data type %s", p.Class, value.FormatType(p.Type.Bare()))
	case c.dims < 1:
		return c, dberr.New(dberr.InvalidParameterValue, "column does not have dimensions").
			WithHint("Declare the column as %s(n), or index a cast to that type.", c.kind)
	case c.dims > maxBits:
		return c, dberr.New(dberr.ProgramLimitExceeded, "column cannot have more than %d dimensions for %s index", maxBits, x.Method)
	}
	c.quantize = c.canQuantize() && c.dims > maxUnquantizedDims
	for name, text := range x.Options {
		if err := c.setOption(x.Method, name, text); err != nil {
			return c, err
		}
	}
	if c.efConstruction < 2*c.m {
		return c, dberr.New(dberr.InvalidParameterValue, "ef_construction must be greater than or equal to 2 * m")
	}
	return c, nil
}

// canQuantize reports whether the metric can be computed from the dot product of two records.
func (c *config) canQuantize() bool {
	return c.metric == euclidean || c.metric == innerProduct || c.metric == cosine
}

func (c *config) setOption(method, name, text string) (err error) {
	switch {
	case name == "lists" && method == substituted:
		_, err = parseIntOption(name, text, 1, maxLists)
	case name == "m" && method != substituted:
		c.m, err = parseIntOption(name, text, 2, 100)
	case name == "ef_construction" && method != substituted:
		c.efConstruction, err = parseIntOption(name, text, 4, maxEf)
	case name == "quantization" && strings.EqualFold(text, "none"):
		c.quantize = false
	case name == "quantization" && strings.EqualFold(text, "int8") && c.canQuantize():
		c.quantize = true
	case name == "quantization":
		err = dberr.New(dberr.InvalidParameterValue, "invalid value for enum option \"%s\": %s", name, text).
			WithDetail("Valid values are \"none\" and, for Euclidean distance, inner product and cosine distance, \"int8\".")
	default:
		err = dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", name)
	}
	return err
}

func parseIntOption(name, text string, low, high int) (int, error) {
	n, err := strconv.Atoi(strings.TrimSpace(text))
	switch {
	case err != nil:
		return 0, dberr.New(dberr.InvalidParameterValue, "invalid value for integer option \"%s\": %s", name, text)
	case n < low || n > high:
		return 0, dberr.New(dberr.InvalidParameterValue, "value %s out of bounds for option \"%s\"", text, name).
			WithDetail("Valid values are between \"%d\" and \"%d\".", low, high)
	}
	return n, nil
}

// maxLinks returns the number of links that a node can have on a layer.
func (c *config) maxLinks(layer int) int {
	if layer == 0 {
		return 2 * c.m
	}
	return c.m
}

// nodeBytes returns the average memory of a node with a record of the given size.
func (c *config) nodeBytes(record int) int64 {
	const state, upperLayers, mapEntry = 1, 5, 48
	return int64(record + 4*(1+c.maxLinks(0)) + state + upperLayers + mapEntry/(c.m-1))
}
