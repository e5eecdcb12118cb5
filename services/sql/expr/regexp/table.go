// Package regexp has PostgreSQL's advanced regular expressions: ~, SIMILAR TO and the
// regexp_ functions.
//
// Patterns are translated to those of Go, which match in linear time; back references
// and lookaround are refused. Compiled patterns are cached for all executions.
package regexp

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions on regular expressions.
var Functions = []fn.Def{
	{1987, "similar_to_escape(text) text", "", similarTo},
	{1986, "similar_to_escape(text, text) text", "", similarToEscape},
	{1623, "similar_escape(text, text) text", "n", similarEscape},
	{2073, "substring(text, text) text", "", substringRegex},
	{2074, "substring(text, text, text) text", "", substringSimilar},
	{2284, "regexp_replace(text, text, text) text", "", regexpReplace},
	{2285, "regexp_replace(text, text, text, text) text", "", regexpReplace},
	{6253, "regexp_replace(text, text, text, int4) text", "", regexpReplaceFrom},
	{6252, "regexp_replace(text, text, text, int4, int4) text", "", regexpReplaceFrom},
	{6251, "regexp_replace(text, text, text, int4, int4, text) text", "", regexpReplaceFrom},
	{3396, "regexp_match(text, text) text[]", "", regexpMatch},
	{3397, "regexp_match(text, text, text) text[]", "", regexpMatch},
	{2763, "regexp_matches(text, text) setof text[]", "", fn.Set(regexpMatches)},
	{2764, "regexp_matches(text, text, text) setof text[]", "", fn.Set(regexpMatches)},
	{2767, "regexp_split_to_array(text, text) text[]", "", regexpSplit},
	{2768, "regexp_split_to_array(text, text, text) text[]", "", regexpSplit},
	{2765, "regexp_split_to_table(text, text) setof text", "", fn.Set(regexpSplitRows)},
	{2766, "regexp_split_to_table(text, text, text) setof text", "", fn.Set(regexpSplitRows)},
	{6254, "regexp_count(text, text) int4", "", regexpCount},
	{6255, "regexp_count(text, text, int4) int4", "", regexpCount},
	{6256, "regexp_count(text, text, int4, text) int4", "", regexpCount},
	{6263, "regexp_like(text, text) bool", "", regexpLike},
	{6264, "regexp_like(text, text, text) bool", "", regexpLike},
	{6257, "regexp_instr(text, text) int4", "", regexpInstr},
	{6258, "regexp_instr(text, text, int4) int4", "", regexpInstr},
	{6259, "regexp_instr(text, text, int4, int4) int4", "", regexpInstr},
	{6260, "regexp_instr(text, text, int4, int4, int4) int4", "", regexpInstr},
	{6261, "regexp_instr(text, text, int4, int4, int4, text) int4", "", regexpInstr},
	{6262, "regexp_instr(text, text, int4, int4, int4, text, int4) int4", "", regexpInstr},
	{6265, "regexp_substr(text, text) text", "", regexpSubstr},
	{6266, "regexp_substr(text, text, int4) text", "", regexpSubstr},
	{6267, "regexp_substr(text, text, int4, int4) text", "", regexpSubstr},
	{6268, "regexp_substr(text, text, int4, int4, text) text", "", regexpSubstr},
	{6269, "regexp_substr(text, text, int4, int4, text, int4) text", "", regexpSubstr},
	{1254, "textregexeq(text, text) bool", "", regexOp{}},
	{1256, "textregexne(text, text) bool", "", regexOp{negate: true}},
	{1238, "texticregexeq(text, text) bool", "", regexOp{fold: true}},
	{1239, "texticregexne(text, text) bool", "", regexOp{fold: true, negate: true}},
	{1658, "bpcharregexeq(bpchar, text) bool", "", regexOp{}},
	{1659, "bpcharregexne(bpchar, text) bool", "", regexOp{negate: true}},
	{1656, "bpcharicregexeq(bpchar, text) bool", "", regexOp{fold: true}},
	{1657, "bpcharicregexne(bpchar, text) bool", "", regexOp{fold: true, negate: true}},
	{79, "nameregexeq(name, text) bool", "", regexOp{}},
	{1252, "nameregexne(name, text) bool", "", regexOp{negate: true}},
	{1240, "nameicregexeq(name, text) bool", "", regexOp{fold: true}},
	{1241, "nameicregexne(name, text) bool", "", regexOp{fold: true, negate: true}},
}

var null = value.Value{}
