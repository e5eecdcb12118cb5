// Package bits has the functions, operators and aggregates of bit and bit varying.
package bits

import (
	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/expr/text"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions on bit strings.
var Functions = []fn.Def{
	{1581, "biteq(bit, bit) bool", "", compare.Ordered(compare.EQ)},
	{1582, "bitne(bit, bit) bool", "", compare.Ordered(compare.NE)},
	{1592, "bitge(bit, bit) bool", "", compare.Ordered(compare.GE)},
	{1593, "bitgt(bit, bit) bool", "", compare.Ordered(compare.GT)},
	{1594, "bitle(bit, bit) bool", "", compare.Ordered(compare.LE)},
	{1595, "bitlt(bit, bit) bool", "", compare.Ordered(compare.LT)},
	{1666, "varbiteq(varbit, varbit) bool", "", compare.Ordered(compare.EQ)},
	{1667, "varbitne(varbit, varbit) bool", "", compare.Ordered(compare.NE)},
	{1668, "varbitge(varbit, varbit) bool", "", compare.Ordered(compare.GE)},
	{1669, "varbitgt(varbit, varbit) bool", "", compare.Ordered(compare.GT)},
	{1670, "varbitle(varbit, varbit) bool", "", compare.Ordered(compare.LE)},
	{1671, "varbitlt(varbit, varbit) bool", "", compare.Ordered(compare.LT)},
	{1673, "bitand(bit, bit) bit", "", andBits},
	{1674, "bitor(bit, bit) bit", "", orBits},
	{1675, "bitxor(bit, bit) bit", "", xorBits},
	{1676, "bitnot(bit) bit", "", notBits},
	{1677, "bitshiftleft(bit, int4) bit", "", shiftBits(1)},
	{1678, "bitshiftright(bit, int4) bit", "", shiftBits(-1)},
	{1679, "bitcat(varbit, varbit) varbit", "", concatBits},
	{1680, "substring(bit, int4, int4) bit", "", onDigits(func(_ *fn.Ctx, a []value.Value) (value.Value, error) { return text.SubstringFor(a[0], a[1], a[2]) })},
	{1699, "substring(bit, int4) bit", "", onDigits(func(_ *fn.Ctx, a []value.Value) (value.Value, error) { return text.SubstringFrom(a[0], a[1]), nil })},
	{3030, "overlay(bit, bit, int4, int4) bit", "", onDigits(text.Overlay)},
	{3031, "overlay(bit, bit, int4) bit", "", onDigits(text.Overlay)},
	{1681, "length(bit) int4", "", bitLen},
	{1812, "bit_length(bit) int4", "", bitLen},
	{1682, "octet_length(bit) int4", "", bitOctets},
	{1683, "bit(int4, int4) bit", "", FromInt},
	{2075, "bit(int8, int4) bit", "", FromInt},
	{1698, "position(bit, bit) int4", "", bitPosition},
	{3032, "get_bit(bit, int4) int4", "", bitOf},
	{3033, "set_bit(bit, int4, int4) bit", "", withBit},
	{6162, "bit_count(bit) int8", "", onesOf},
	{2242, "bit_and(bit) bit", "a", fn.Start(newFoldBits)},
	{2243, "bit_or(bit) bit", "a", fn.Start(newFoldBits)},
	{6167, "bit_xor(bit) bit", "a", fn.Start(newFoldBits)},
}

var Operators = []fn.Operator{
	{1784, "=", 1581, 1784, 1785},
	{1785, "<>", 1582, 1785, 1784},
	{1786, "<", 1595, 1787, 1789},
	{1787, ">", 1593, 1786, 1788},
	{1788, "<=", 1594, 1789, 1787},
	{1789, ">=", 1592, 1788, 1786},
	{1791, "&", 1673, 1791, 0},
	{1792, "|", 1674, 1792, 0},
	{1793, "#", 1675, 1793, 0},
	{1794, "~", 1676, 0, 0},
	{1795, "<<", 1677, 0, 0},
	{1796, ">>", 1678, 0, 0},
	{1797, "||", 1679, 0, 0},
	{1804, "=", 1666, 1804, 1805},
	{1805, "<>", 1667, 1805, 1804},
	{1806, "<", 1671, 1807, 1809},
	{1807, ">", 1669, 1806, 1808},
	{1808, "<=", 1670, 1809, 1807},
	{1809, ">=", 1668, 1808, 1806},
}

var null = value.Value{}
