// Package vector implements the functions, operators, casts and aggregates of the types vector and
// halfvec, and the distances of bit strings, under the names that pgvector uses.
package vector

import (
	"nodedb.internal/services/sql/distance"
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// These are the functions behind the distance operators, by which an index can order rows.
const (
	L2Distance               fn.ID = 20040
	NegativeInnerProduct     fn.ID = 20042
	CosineDistance           fn.ID = 20043
	L1Distance               fn.ID = 20044
	HalfL2Distance           fn.ID = 23040
	HalfNegativeInnerProduct fn.ID = 23042
	HalfCosineDistance       fn.ID = 23043
	HalfL1Distance           fn.ID = 23044
	HammingDistance          fn.ID = 23100
	JaccardDistance          fn.ID = 23101
)

// Functions lists the functions of vectors, by pgvector's names.
var Functions = []fn.Def{
	{L2Distance, "l2_distance(vector, vector) float8", "", distanceFunc(l2Distance)},
	{20041, "inner_product(vector, vector) float8", "", distanceFunc(innerProduct)},
	{NegativeInnerProduct, "vector_negative_inner_product(vector, vector) float8", "", distanceFunc(negativeInnerProduct)},
	{CosineDistance, "cosine_distance(vector, vector) float8", "", distanceFunc(cosineDistance)},
	{L1Distance, "l1_distance(vector, vector) float8", "", distanceFunc(l1Distance)},
	{20045, "vector_dims(vector) int4", "", vectorDims},
	{20046, "vector_norm(vector) float8", "", vectorNorm},
	{20047, "l2_normalize(vector) vector", "", l2Normalize},
	{20048, "vector_add(vector, vector) vector", "", eachDim(add)},
	{20049, "vector_sub(vector, vector) vector", "", eachDim(subtract)},
	{20050, "vector_mul(vector, vector) vector", "", multiplyVectors},
	{20051, "vector_eq(vector, vector) bool", "", compare.Ordered(compare.EQ)},
	{20052, "vector_ne(vector, vector) bool", "", compare.Ordered(compare.NE)},
	{20053, "vector_lt(vector, vector) bool", "", compare.Ordered(compare.LT)},
	{20054, "vector_le(vector, vector) bool", "", compare.Ordered(compare.LE)},
	{20055, "vector_gt(vector, vector) bool", "", compare.Ordered(compare.GT)},
	{20056, "vector_ge(vector, vector) bool", "", compare.Ordered(compare.GE)},
	{20057, "avg(vector) vector", "a", startAggregate(value.Vector)},
	{20058, "sum(vector) vector", "a", startAggregate(value.Vector)},
	{23000, "vector_cmp(vector, vector) int4", "", compareVectors},
	{23001, "vector_concat(vector, vector) vector", "", concatenate},
	{23002, "subvector(vector, int4, int4) vector", "", subvector},
	{23003, "binary_quantize(vector) bit", "", binaryQuantize},
	{23004, "vector_l2_squared_distance(vector, vector) float8", "", distanceFunc(l2SquaredDistance)},
	{23005, "vector_send(vector) bytea", "", sendBinary},

	{HalfL2Distance, "l2_distance(halfvec, halfvec) float8", "", distanceFunc(l2Distance)},
	{23041, "inner_product(halfvec, halfvec) float8", "", distanceFunc(innerProduct)},
	{HalfNegativeInnerProduct, "halfvec_negative_inner_product(halfvec, halfvec) float8", "", distanceFunc(negativeInnerProduct)},
	{HalfCosineDistance, "cosine_distance(halfvec, halfvec) float8", "", distanceFunc(cosineDistance)},
	{HalfL1Distance, "l1_distance(halfvec, halfvec) float8", "", distanceFunc(l1Distance)},
	{23045, "vector_dims(halfvec) int4", "", vectorDims},
	{23046, "l2_norm(halfvec) float8", "", vectorNorm},
	{23047, "l2_normalize(halfvec) halfvec", "", l2Normalize},
	{23048, "halfvec_add(halfvec, halfvec) halfvec", "", eachDim(add)},
	{23049, "halfvec_sub(halfvec, halfvec) halfvec", "", eachDim(subtract)},
	{23050, "halfvec_mul(halfvec, halfvec) halfvec", "", multiplyVectors},
	{23051, "halfvec_eq(halfvec, halfvec) bool", "", compare.Ordered(compare.EQ)},
	{23052, "halfvec_ne(halfvec, halfvec) bool", "", compare.Ordered(compare.NE)},
	{23053, "halfvec_lt(halfvec, halfvec) bool", "", compare.Ordered(compare.LT)},
	{23054, "halfvec_le(halfvec, halfvec) bool", "", compare.Ordered(compare.LE)},
	{23055, "halfvec_gt(halfvec, halfvec) bool", "", compare.Ordered(compare.GT)},
	{23056, "halfvec_ge(halfvec, halfvec) bool", "", compare.Ordered(compare.GE)},
	{23057, "avg(halfvec) halfvec", "a", startAggregate(value.HalfVec)},
	{23058, "sum(halfvec) halfvec", "a", startAggregate(value.HalfVec)},
	{23060, "halfvec_cmp(halfvec, halfvec) int4", "", compareVectors},
	{23061, "halfvec_concat(halfvec, halfvec) halfvec", "", concatenate},
	{23062, "subvector(halfvec, int4, int4) halfvec", "", subvector},
	{23063, "binary_quantize(halfvec) bit", "", binaryQuantize},
	{23064, "halfvec_l2_squared_distance(halfvec, halfvec) float8", "", distanceFunc(l2SquaredDistance)},
	{23065, "halfvec_send(halfvec) bytea", "", sendBinary},

	{HammingDistance, "hamming_distance(bit, bit) float8", "", bitDistanceFunc(hamming)},
	{JaccardDistance, "jaccard_distance(bit, bit) float8", "", bitDistanceFunc(distance.Jaccard)},
}

// Operators lists the operators of vectors. Each has the ID of its function.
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
	{23001, "||", 23001, 0, 0},

	{23040, "<->", 23040, 23040, 0},
	{23042, "<#>", 23042, 23042, 0},
	{23043, "<=>", 23043, 23043, 0},
	{23044, "<+>", 23044, 23044, 0},
	{23048, "+", 23048, 23048, 0},
	{23049, "-", 23049, 0, 0},
	{23050, "*", 23050, 23050, 0},
	{23051, "=", 23051, 23051, 23052},
	{23052, "<>", 23052, 23052, 23051},
	{23053, "<", 23053, 23055, 23056},
	{23054, "<=", 23054, 23056, 23055},
	{23055, ">", 23055, 23053, 23054},
	{23056, ">=", 23056, 23054, 23053},
	{23061, "||", 23061, 0, 0},

	{23100, "<~>", 23100, 23100, 0},
	{23101, "<%>", 23101, 23101, 0},
}

var null = value.Value{}
