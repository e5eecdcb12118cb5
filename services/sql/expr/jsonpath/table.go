// Package jsonpath parses, prints and evaluates SQL/JSON paths for jsonb_path_query and related
// functions.
//
// The other JSON functions are in package json.
package jsonpath

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions and operators on SQL/JSON paths.
var Functions = []fn.Def{
	{4005, "jsonb_path_exists(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) bool", "", jsonPathExists(false)},
	{4009, "jsonb_path_match(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) bool", "", jsonPathMatch(false)},
	{4006, "jsonb_path_query(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) setof jsonb", "", fn.Set(jsonPathQuery)},
	{4007, "jsonb_path_query_array(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) jsonb", "", jsonPathQueryArray},
	{4008, "jsonb_path_query_first(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) jsonb", "", jsonPathQueryFirst},
	{1177, "jsonb_path_exists_tz(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) bool", "s", jsonPathExists(false)},
	{2030, "jsonb_path_match_tz(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) bool", "s", jsonPathMatch(false)},
	{1179, "jsonb_path_query_tz(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) setof jsonb", "s", fn.Set(jsonPathQuery)},
	{1180, "jsonb_path_query_array_tz(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) jsonb", "s", jsonPathQueryArray},
	{2023, "jsonb_path_query_first_tz(target jsonb, path jsonpath, vars jsonb = {}, silent bool = false) jsonb", "s", jsonPathQueryFirst},
	{4010, "jsonb_path_exists_opr(jsonb, jsonpath) bool", "", jsonPathExists(true)},
	{4011, "jsonb_path_match_opr(jsonb, jsonpath) bool", "", jsonPathMatch(true)},
}

var null = value.Value{}
