package expr

import (
	"nodedb.internal/services/sql/expr/fn"
)

// WindowCall is a window function, or an aggregate over a frame of its partition.
type WindowCall struct {
	AggCall
	Frame Frame
}

// Frame is a window frame: the rows of the ordered partition that a call operates on.
type Frame struct {
	Mode       FrameMode
	Start, End Bound
	Exclude    FrameExclude
}

// FrameMode is the unit of a frame's offsets.
type FrameMode uint8

// These are the frame modes. RANGE measures offsets in values of the single sort key. GROUPS
// measures them in peer groups, which are runs of rows that sort as equal.
const (
	FrameRange FrameMode = iota
	FrameRows
	FrameGroups
)

// BoundKind is the kind of a frame's bound.
type BoundKind uint8

// Kinds of bounds.
const (
	UnboundedPreceding BoundKind = iota
	OffsetPreceding
	CurrentRow
	OffsetFollowing
	UnboundedFollowing
)

// FrameExclude specifies which rows around the current row are excluded from a frame.
type FrameExclude uint8

// The options of the EXCLUDE clause.
const (
	ExcludeNone FrameExclude = iota
	ExcludeCurrentRow
	ExcludeGroup
	ExcludeTies
)

// Bound is the start or end of a frame. Offset applies only to the kinds that take an offset, and
// is the same for all rows.
type Bound struct {
	Kind   BoundKind
	Offset Expr
	// These fields are for RANGE frames. Key is the sort key, Edge is the boundary value of the key
	// for the current row, and Negative is true if Offset is negative.
	Key, Edge, Negative Expr
}

// windowTable lists the window functions so that calls to them can be resolved. The window operator
// evaluates them, so they have no implementation here.
var windowTable = []fn.Def{
	{3100, "row_number() int8", "w", nil},
	{3101, "rank() int8", "w", nil},
	{3102, "dense_rank() int8", "w", nil},
	{3103, "percent_rank() float8", "w", nil},
	{3104, "cume_dist() float8", "w", nil},
	{3105, "ntile(int4) int4", "w", nil},
	{3106, "lag(anyelement) anyelement", "w", nil},
	{3107, "lag(anyelement, int4) anyelement", "w", nil},
	{3108, "lag(anycompatible, int4, anycompatible) anycompatible", "w", nil},
	{3109, "lead(anyelement) anyelement", "w", nil},
	{3110, "lead(anyelement, int4) anyelement", "w", nil},
	{3111, "lead(anycompatible, int4, anycompatible) anycompatible", "w", nil},
	{3112, "first_value(anyelement) anyelement", "w", nil},
	{3113, "last_value(anyelement) anyelement", "w", nil},
	{3114, "nth_value(anyelement, int4) anyelement", "w", nil},

	// These take no OVER clause. Their window is that of time_bucket_gapfill.
	{20320, "locf(value anycompatible, prev anycompatible = NULL, treat_null_as_missing bool = false) anycompatible", "w", nil},
	{20321, "interpolate(value int2, prev record = NULL, next record = NULL) int2", "w", nil},
	{20322, "interpolate(value int4, prev record = NULL, next record = NULL) int4", "w", nil},
	{20323, "interpolate(value int8, prev record = NULL, next record = NULL) int8", "w", nil},
	{20324, "interpolate(value float4, prev record = NULL, next record = NULL) float4", "w", nil},
	{20325, "interpolate(value float8, prev record = NULL, next record = NULL) float8", "w", nil},
}
