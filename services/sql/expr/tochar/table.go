// Package tochar has to_char and its inverses to_number, to_date and to_timestamp: the
// templates of PostgreSQL's manual, section 9.8.
package tochar

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists to_char and its inverses.
var Functions = []fn.Def{
	{1778, "to_timestamp(text, text) timestamptz", "s", toTimestampText},
	{1780, "to_date(text, text) date", "s", toDate},
	{1777, "to_number(text, text) numeric", "s", toNumber},
	{1773, "to_char(int4, text) text", "s", toCharNumber},
	{1774, "to_char(int8, text) text", "s", toCharNumber},
	{1775, "to_char(float4, text) text", "s", toCharNumber},
	{1776, "to_char(float8, text) text", "s", toCharNumber},
	{1772, "to_char(numeric, text) text", "s", toCharNumber},
	{1768, "to_char(interval, text) text", "s", toCharTime},
	{2049, "to_char(timestamp, text) text", "s", toCharTime},
	{1770, "to_char(timestamptz, text) text", "s", toCharTime},
}

var null = value.Value{}
