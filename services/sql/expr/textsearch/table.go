// Package textsearch implements the SQL functions and operators of text search, and those of the
// extensions pg_trgm and unaccent. The algorithms are in package fulltext.
package textsearch

import (
	"slices"

	"nodedb.internal/services/sql/expr/compare"
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/fulltext"
	"nodedb.internal/services/sql/value"
)

// These are the functions that the planner and the indexes recognize.
const (
	MatchVectorQuery fn.ID = 3634 // tsvector @@ tsquery
	MatchQueryVector fn.ID = 3635 // tsquery @@ tsvector
	ToVector         fn.ID = 3745 // to_tsvector(regconfig, text)
	CurrentConfig    fn.ID = 3759 // get_current_ts_config()

	// These are the operators %, <% and <<% with the threshold as a third argument.
	Similar           fn.ID = 23210
	WordSimilar       fn.ID = 23211
	StrictWordSimilar fn.ID = 23212
)

// configured lists the functions whose first argument is a configuration. Each also exists without
// that argument, under the second ID, and then uses default_text_search_config.
var configured = []struct {
	id, withDefault fn.ID
	name, rest      string
	impl            configuredFunc
}{
	{ToVector, 3749, "to_tsvector", "text) tsvector", textToVector},
	{4211, 4209, "to_tsvector", "jsonb) tsvector", jsonToVector},
	{4212, 4210, "to_tsvector", "json) tsvector", jsonToVector},
	{4214, 4213, "jsonb_to_tsvector", "jsonb, jsonb) tsvector", jsonToVector},
	{4216, 4215, "json_to_tsvector", "json, jsonb) tsvector", jsonToVector},
	{3746, 3750, "to_tsquery", "text) tsquery", toQuery(fulltext.ToQuery)},
	{3747, 3751, "plainto_tsquery", "text) tsquery", toQuery(fulltext.PlainQuery)},
	{5006, 5001, "phraseto_tsquery", "text) tsquery", toQuery(fulltext.PhraseQuery)},
	{5007, 5009, "websearch_to_tsquery", "text) tsquery", toQuery(fulltext.WebQuery)},
	{3743, 3754, "ts_headline", "text, tsquery, text) text", headline},
	{3744, 3755, "ts_headline", "text, tsquery) text", headline},
	{4201, 4203, "ts_headline", "jsonb, tsquery, text) jsonb", headline},
	{4202, 4204, "ts_headline", "jsonb, tsquery) jsonb", headline},
	{4205, 4207, "ts_headline", "json, tsquery, text) json", headline},
	{4206, 4208, "ts_headline", "json, tsquery) json", headline},
}

const debugColumns = "setof (alias text, description text, token text, dictionaries regdictionary[], dictionary regdictionary, lexemes text[])"

// Functions lists the functions of text search.
var Functions = slices.Concat(configuredFunctions(), []fn.Def{
	{3616, "tsvector_lt(tsvector, tsvector) bool", "", compare.Ordered(compare.LT)},
	{3617, "tsvector_le(tsvector, tsvector) bool", "", compare.Ordered(compare.LE)},
	{3618, "tsvector_eq(tsvector, tsvector) bool", "", compare.Ordered(compare.EQ)},
	{3619, "tsvector_ne(tsvector, tsvector) bool", "", compare.Ordered(compare.NE)},
	{3620, "tsvector_ge(tsvector, tsvector) bool", "", compare.Ordered(compare.GE)},
	{3621, "tsvector_gt(tsvector, tsvector) bool", "", compare.Ordered(compare.GT)},
	{3622, "tsvector_cmp(tsvector, tsvector) int4", "", compareValues},
	{3711, "length(tsvector) int4", "", vectorLength},
	{3623, "strip(tsvector) tsvector", "", strip},
	{3624, "setweight(tsvector, char) tsvector", "", setWeight},
	{3320, "setweight(tsvector, char, text[]) tsvector", "", setWeight},
	{3752, "tsvector_update_trigger() trigger", "v", fn.TriggerOnly("tsvector_update_trigger")},
	{3753, "tsvector_update_trigger_column() trigger", "v", fn.TriggerOnly("tsvector_update_trigger_column")},
	{3625, "tsvector_concat(tsvector, tsvector) tsvector", "", concatVectors},
	{3319, "ts_filter(tsvector, char[]) tsvector", "", filterWeights},
	{3321, "ts_delete(tsvector, text) tsvector", "", deleteLexemes},
	{3323, "ts_delete(tsvector, text[]) tsvector", "", deleteLexemes},
	{3322, "unnest(tsvector tsvector) setof (lexeme text, positions int2[], weights text[])", "", fn.Set(unnest)},
	{3326, "tsvector_to_array(tsvector) text[]", "", vectorToArray},
	{3327, "array_to_tsvector(text[]) tsvector", "", arrayToVector},

	{3662, "tsquery_lt(tsquery, tsquery) bool", "", compare.Ordered(compare.LT)},
	{3663, "tsquery_le(tsquery, tsquery) bool", "", compare.Ordered(compare.LE)},
	{3664, "tsquery_eq(tsquery, tsquery) bool", "", compare.Ordered(compare.EQ)},
	{3665, "tsquery_ne(tsquery, tsquery) bool", "", compare.Ordered(compare.NE)},
	{3666, "tsquery_ge(tsquery, tsquery) bool", "", compare.Ordered(compare.GE)},
	{3667, "tsquery_gt(tsquery, tsquery) bool", "", compare.Ordered(compare.GT)},
	{3668, "tsquery_cmp(tsquery, tsquery) int4", "", compareValues},
	{3669, "tsquery_and(tsquery, tsquery) tsquery", "", queryAnd},
	{3670, "tsquery_or(tsquery, tsquery) tsquery", "", queryOr},
	{3671, "tsquery_not(tsquery) tsquery", "", queryNot},
	{5003, "tsquery_phrase(tsquery, tsquery) tsquery", "", queryFollowedBy},
	{5004, "tsquery_phrase(tsquery, tsquery, int4) tsquery", "", queryPhrase},
	{3672, "numnode(tsquery) int4", "", countNodes},
	{3673, "querytree(tsquery) text", "", queryTree},
	{3684, "ts_rewrite(tsquery, tsquery, tsquery) tsquery", "", rewrite},
	{3691, "tsq_mcontains(tsquery, tsquery) bool", "", queryContains},
	{3692, "tsq_mcontained(tsquery, tsquery) bool", "", func(a, b value.Value) bool { return queryContains(b, a) }},

	{MatchVectorQuery, "ts_match_vq(tsvector, tsquery) bool", "", match},
	{MatchQueryVector, "ts_match_qv(tsquery, tsvector) bool", "", func(c *fn.Ctx, q, v value.Value) (value.Value, error) { return match(c, v, q) }},
	{3760, "ts_match_tt(text, text) bool", "s", configuredFunc(matchText).withDefault()},
	{3761, "ts_match_tq(text, tsquery) bool", "s", configuredFunc(matchText).withDefault()},

	{3703, "ts_rank(float4[], tsvector, tsquery, int4) float4", "", ranking(fulltext.Rank)},
	{3704, "ts_rank(float4[], tsvector, tsquery) float4", "", ranking(fulltext.Rank)},
	{3705, "ts_rank(tsvector, tsquery, int4) float4", "", ranking(fulltext.Rank)},
	{3706, "ts_rank(tsvector, tsquery) float4", "", ranking(fulltext.Rank)},
	{3707, "ts_rank_cd(float4[], tsvector, tsquery, int4) float4", "", ranking(fulltext.RankCoverDensity)},
	{3708, "ts_rank_cd(float4[], tsvector, tsquery) float4", "", ranking(fulltext.RankCoverDensity)},
	{3709, "ts_rank_cd(tsvector, tsquery, int4) float4", "", ranking(fulltext.RankCoverDensity)},
	{3710, "ts_rank_cd(tsvector, tsquery) float4", "", ranking(fulltext.RankCoverDensity)},

	{CurrentConfig, "get_current_ts_config() regconfig", "s", currentConfig},
	{3713, "ts_token_type(parser_oid oid) setof (tokid int4, alias text, description text)", "", fn.Set(tokenTypes)},
	{3714, "ts_token_type(parser_name text) setof (tokid int4, alias text, description text)", "s", fn.Set(tokenTypes)},
	{3715, "ts_parse(parser_oid oid, txt text) setof (tokid int4, token text)", "", fn.Set(parse)},
	{3716, "ts_parse(parser_name text, txt text) setof (tokid int4, token text)", "s", fn.Set(parse)},
	{3723, "ts_lexize(regdictionary, text) text[]", "", lexize},
	{6183, "ts_debug(config regconfig, document text) " + debugColumns, "s", fn.Set(debug)},
	{6184, "ts_debug(document text) " + debugColumns, "s", fn.Set(debug)},
})

// TrigramFunctions lists the functions of the extension pg_trgm.
var TrigramFunctions = []fn.Def{
	{23200, "similarity(text, text) float4", "", measure(similarity).value},
	{23201, "word_similarity(text, text) float4", "", measure(wordSimilarity).value},
	{23202, "strict_word_similarity(text, text) float4", "", measure(strictWordSimilarity).value},
	{23203, "show_trgm(text) text[]", "", showTrigrams},
	{23204, "show_limit() float4", "s", showLimit},
	{23205, "set_limit(float4) float4", "v", setLimit},
	{Similar, "similarity_op(text, text, float8) bool", "", measure(similarity).reaches},
	{WordSimilar, "word_similarity_op(text, text, float8) bool", "", measure(wordSimilarity).reaches},
	{StrictWordSimilar, "strict_word_similarity_op(text, text, float8) bool", "", measure(strictWordSimilarity).reaches},
	{23220, "similarity_op(text, text) bool", "s", measure(similarity).reachesSetting(SimilarityThreshold)},
	{23221, "word_similarity_op(text, text) bool", "s", measure(wordSimilarity).reachesSetting(WordSimilarityThreshold)},
	{23222, "word_similarity_commutator_op(text, text) bool", "s", measure(wordSimilarity).swapped().reachesSetting(WordSimilarityThreshold)},
	{23223, "strict_word_similarity_op(text, text) bool", "s", measure(strictWordSimilarity).reachesSetting(StrictWordSimilarityThreshold)},
	{23224, "strict_word_similarity_commutator_op(text, text) bool", "s", measure(strictWordSimilarity).swapped().reachesSetting(StrictWordSimilarityThreshold)},
	{23230, "similarity_dist(text, text) float4", "", measure(similarity).distance},
	{23231, "word_similarity_dist_op(text, text) float4", "", measure(wordSimilarity).distance},
	{23232, "word_similarity_dist_commutator_op(text, text) float4", "", measure(wordSimilarity).swapped().distance},
	{23233, "strict_word_similarity_dist_op(text, text) float4", "", measure(strictWordSimilarity).distance},
	{23234, "strict_word_similarity_dist_commutator_op(text, text) float4", "", measure(strictWordSimilarity).swapped().distance},
}

// UnaccentFunctions lists the functions of the extension unaccent. They are immutable, unlike
// PostgreSQL's, because the rules cannot be changed.
var UnaccentFunctions = []fn.Def{
	{23240, "unaccent(text) text", "", removeAccents},
	{23241, "unaccent(regdictionary, text) text", "", applyDictionary},
}

// Operators lists the operators of text search and of pg_trgm.
var Operators = []fn.Operator{
	{3627, "<", 3616, 3632, 3631},
	{3628, "<=", 3617, 3631, 3632},
	{3629, "=", 3618, 3629, 3630},
	{3630, "<>", 3619, 3630, 3629},
	{3631, ">=", 3620, 3628, 3627},
	{3632, ">", 3621, 3627, 3628},
	{3633, "||", 3625, 0, 0},
	{3636, "@@", MatchVectorQuery, 3637, 0},
	{3637, "@@", MatchQueryVector, 3636, 0},
	{3660, "@@@", MatchVectorQuery, 3661, 0},
	{3661, "@@@", MatchQueryVector, 3660, 0},
	{3674, "<", 3662, 3679, 3678},
	{3675, "<=", 3663, 3678, 3679},
	{3676, "=", 3664, 3676, 3677},
	{3677, "<>", 3665, 3677, 3676},
	{3678, ">=", 3666, 3675, 3674},
	{3679, ">", 3667, 3674, 3675},
	{3680, "&&", 3669, 0, 0},
	{3681, "||", 3670, 0, 0},
	{3682, "!!", 3671, 0, 0},
	{3693, "@>", 3691, 3694, 0},
	{3694, "<@", 3692, 3693, 0},
	{3762, "@@", 3760, 0, 0},
	{3763, "@@", 3761, 0, 0},
	{5005, "<->", 5003, 0, 0},
	{23220, "%", 23220, 23220, 0},
	{23221, "<%", 23221, 23222, 0},
	{23222, "%>", 23222, 23221, 0},
	{23223, "<<%", 23223, 23224, 0},
	{23224, "%>>", 23224, 23223, 0},
	{23230, "<->", 23230, 23230, 0},
	{23231, "<<->", 23231, 23232, 0},
	{23232, "<->>", 23232, 23231, 0},
	{23233, "<<<->", 23233, 23234, 0},
	{23234, "<->>>", 23234, 23233, 0},
}

var null = value.Value{}
