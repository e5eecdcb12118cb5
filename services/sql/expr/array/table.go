// Package array implements the array functions, including unnest, and generate_series.
//
// Package value defines how arrays are stored. array_agg is in package aggregate.
package array

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions on arrays, and the series.
var Functions = []fn.Def{
	{378, "array_append(anycompatiblearray, anycompatible) anycompatiblearray", "n", arrayAppend},
	{379, "array_prepend(anycompatible, anycompatiblearray) anycompatiblearray", "n", arrayPrepend},
	{383, "array_cat(anycompatiblearray, anycompatiblearray) anycompatiblearray", "n", arrayCat},
	{2176, "array_length(anyarray, int4) int4", "", arrayLength},
	{2091, "array_lower(anyarray, int4) int4", "", arrayLower},
	{2092, "array_upper(anyarray, int4) int4", "", arrayUpper},
	{748, "array_ndims(anyarray) int4", "", arrayNdims},
	{747, "array_dims(anyarray) text", "", arrayDims},
	{3179, "cardinality(anyarray) int4", "", cardinality},
	{3277, "array_position(anycompatiblearray, anycompatible) int4", "n", arrayPosition},
	{3278, "array_position(anycompatiblearray, anycompatible, int4) int4", "n", arrayPosition},
	{3279, "array_positions(anycompatiblearray, anycompatible) int4[]", "n", arrayPositions},
	{3167, "array_remove(anycompatiblearray, anycompatible) anycompatiblearray", "n", arrayRemove},
	{3168, "array_replace(anycompatiblearray, anycompatible, anycompatible) anycompatiblearray", "n", arrayReplace},
	{2747, "arrayoverlap(anyarray, anyarray) bool", "", value.ArrayOverlaps},
	{2748, "arraycontains(anyarray, anyarray) bool", "", value.ArrayContains},
	{2749, "arraycontained(anyarray, anyarray) bool", "", arrayContained},
	{6172, "trim_array(anyarray, int4) anyarray", "", trimArray},
	{1193, "array_fill(anyelement, int4[]) anyarray", "n", arrayFill},
	{1286, "array_fill(anyelement, int4[], int4[]) anyarray", "n", arrayFill},
	{2331, "unnest(anyarray) setof anyelement", "", fn.Set(unnest)},
	{1192, "generate_subscripts(anyarray, int4) setof int4", "", fn.Set(generateSubscripts)},
	{1191, "generate_subscripts(anyarray, int4, bool) setof int4", "", fn.Set(generateSubscripts)},
	{1067, "generate_series(int4, int4) setof int4", "", fn.Set(seriesInt)},
	{1066, "generate_series(int4, int4, int4) setof int4", "", fn.Set(seriesInt)},
	{1069, "generate_series(int8, int8) setof int8", "", fn.Set(seriesInt)},
	{1068, "generate_series(int8, int8, int8) setof int8", "", fn.Set(seriesInt)},
	{3260, "generate_series(numeric, numeric) setof numeric", "", fn.Set(seriesNumeric)},
	{3259, "generate_series(numeric, numeric, numeric) setof numeric", "", fn.Set(seriesNumeric)},
	{938, "generate_series(timestamp, timestamp, interval) setof timestamp", "", fn.Set(seriesTime)},
	{939, "generate_series(timestamptz, timestamptz, interval) setof timestamptz", "s", fn.Set(seriesTime)},
	{438, "num_nulls(variadic any) int4", "n", numNulls},
	{440, "num_nonnulls(variadic any) int4", "n", numNonNulls},
	{13208, "_pg_expandarray(anyarray) setof (x anyelement, n int4)", "", fn.Set(expandArray)},
	{ArraySet, "array_set(anyarray, int4[], anyelement) anyarray", "n", arraySet},
}

var null = value.Value{}
