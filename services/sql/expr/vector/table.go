// Package vector implements the vector functions, operators and aggregates, under the names that
// pgvector uses.
package vector

import (
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions of vectors, by pgvector's names.
var Functions = []fn.Def{
	{20040, "l2_distance(vector, vector) float8", "", distanceFunc(l2Distance)},
	{20041, "inner_product(vector, vector) float8", "", distanceFunc(innerProduct)},
	{20042, "vector_negative_inner_product(vector, vector) float8", "", distanceFunc(negativeInnerProduct)},
	{20043, "cosine_distance(vector, vector) float8", "", distanceFunc(cosineDistance)},
	{20044, "l1_distance(vector, vector) float8", "", distanceFunc(l1Distance)},
	{20045, "vector_dims(vector) int4", "", vectorDims},
	{20046, "vector_norm(vector) float8", "", vectorNorm},
	{20047, "l2_normalize(vector) vector", "", l2Normalize},
	{20048, "vector_add(vector, vector) vector", "", eachDim(func(x, y float32) float32 { return x + y })},
	{20049, "vector_sub(vector, vector) vector", "", eachDim(func(x, y float32) float32 { return x - y })},
	{20050, "vector_mul(vector, vector) vector", "", eachDim(func(x, y float32) float32 { return x * y })},
	{20051, "vector_eq(vector, vector) bool", "", compare.Ordered(compare.EQ)},
	{20052, "vector_ne(vector, vector) bool", "", compare.Ordered(compare.NE)},
	{20053, "vector_lt(vector, vector) bool", "", compare.Ordered(compare.LT)},
	{20054, "vector_le(vector, vector) bool", "", compare.Ordered(compare.LE)},
	{20055, "vector_gt(vector, vector) bool", "", compare.Ordered(compare.GT)},
	{20056, "vector_ge(vector, vector) bool", "", compare.Ordered(compare.GE)},
	{20057, "avg(vector) vector", "a", fn.Start(newVectorAgg)},
	{20058, "sum(vector) vector", "a", fn.Start(newVectorAgg)},
}

var Operators = []fn.Operator{
	{20040, "<->", 20040, 20040, 0},
	{20042, "<#>", 20042, 20042, 0},
	{20043, "<=>", 20043, 20043, 0},
	{20044, "<+>", 20044, 20044, 0},
	{20048, "+", 20048, 20048, 0},
	{20049, "-", 20049, 0, 0},
	{20050, "*", 20050, 20050, 0},
	{20051, "=", 20051, 20051, 20052},
	{20052, "<>", 20052, 20052, 20051},
	{20053, "<", 20053, 20055, 20056},
	{20054, "<=", 20054, 20056, 20055},
	{20055, ">", 20055, 20053, 20054},
	{20056, ">=", 20056, 20054, 20053},
}

var null = value.Value{}
