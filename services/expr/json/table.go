// Package json has the functions and aggregates of json and jsonb: to look inside, to
// build, to change, to make rows of.
//
// How jsonb is stored is package value's to know; paths of SQL/JSON are in jsonpath.
package json

import (
	"nodedb.internal/services/expr/fn"
	"nodedb.internal/services/value"
	"nodedb.internal/services/value/jsonb"
)

// Functions has the functions and operators on json and jsonb.
var Functions = []fn.Def{
	{3947, "json_object_field(from_json json, field_name text) json", "", jsonField},
	{3948, "json_object_field_text(from_json json, field_name text) text", "", jsonFieldText},
	{3949, "json_array_element(from_json json, element_index int4) json", "", jsonElement},
	{3950, "json_array_element_text(from_json json, element_index int4) text", "", jsonElementText},
	{3951, "json_extract_path(json, variadic text[]) json", "", jsonPath},
	{3953, "json_extract_path_text(json, variadic text[]) text", "", jsonPathText},
	{3956, "json_array_length(json) int4", "", jsonArrayLength},
	{3968, "json_typeof(json) text", "", jsonTypeOf},
	{3261, "json_strip_nulls(json) json", "", jsonStripNulls},
	{3200, "json_build_object(variadic any) json", "ns", jsonBuildObject(false)},
	{3201, "json_build_object() json", "ns", jsonBuildObject(false)},
	{3198, "json_build_array(variadic any) json", "ns", jsonBuildArray(false)},
	{3199, "json_build_array() json", "ns", jsonBuildArray(false)},
	{3202, "json_object(text[]) json", "", jsonObject(false)},
	{3203, "json_object(text[], text[]) json", "", jsonObject(false)},
	{3958, "json_each(from_json json) setof (key text, value json)", "", jsonEach(false)},
	{3959, "json_each_text(from_json json) setof (key text, value text)", "", jsonEach(true)},
	{3955, "json_array_elements(from_json json) setof json", "", jsonElements(false)},
	{3969, "json_array_elements_text(from_json json) setof text", "", jsonElements(true)},
	{3957, "json_object_keys(json) setof text", "", fn.Set(jsonKeys)},
	{3478, "jsonb_object_field(from_json jsonb, field_name text) jsonb", "", jsonField},
	{3214, "jsonb_object_field_text(from_json jsonb, field_name text) text", "", jsonFieldText},
	{3215, "jsonb_array_element(from_json jsonb, element_index int4) jsonb", "", jsonElement},
	{3216, "jsonb_array_element_text(from_json jsonb, element_index int4) text", "", jsonElementText},
	{3217, "jsonb_extract_path(jsonb, variadic text[]) jsonb", "", jsonPath},
	{3940, "jsonb_extract_path_text(jsonb, variadic text[]) text", "", jsonPathText},
	{3207, "jsonb_array_length(jsonb) int4", "", jsonArrayLength},
	{3210, "jsonb_typeof(jsonb) text", "", jsonTypeOf},
	{3262, "jsonb_strip_nulls(jsonb) jsonb", "", jsonStripNulls},
	{3273, "jsonb_build_object(variadic any) jsonb", "ns", jsonBuildObject(true)},
	{3274, "jsonb_build_object() jsonb", "ns", jsonBuildObject(true)},
	{3271, "jsonb_build_array(variadic any) jsonb", "ns", jsonBuildArray(true)},
	{3272, "jsonb_build_array() jsonb", "ns", jsonBuildArray(true)},
	{3263, "jsonb_object(text[]) jsonb", "", jsonObject(true)},
	{3264, "jsonb_object(text[], text[]) jsonb", "", jsonObject(true)},
	{3208, "jsonb_each(from_json jsonb) setof (key text, value jsonb)", "", jsonEach(false)},
	{3932, "jsonb_each_text(from_json jsonb) setof (key text, value text)", "", jsonEach(true)},
	{3219, "jsonb_array_elements(from_json jsonb) setof jsonb", "", jsonElements(false)},
	{3465, "jsonb_array_elements_text(from_json jsonb) setof text", "", jsonElements(true)},
	{3931, "jsonb_object_keys(jsonb) setof text", "", fn.Set(jsonKeys)},
	{3305, "jsonb_set(jsonb_in jsonb, path text[], replacement jsonb, create_if_missing bool = true) jsonb", "", jsonbSet},
	{JSONBAssign, "jsonb_assign(jsonb, text[], jsonb) jsonb", "", jsonbAssign},
	{5054, "jsonb_set_lax(jsonb_in jsonb, path text[], replacement jsonb, create_if_missing bool = true, null_value_treatment text = use_json_null) jsonb", "n", jsonbSetLax},
	{3579, "jsonb_insert(jsonb_in jsonb, path text[], replacement jsonb, insert_after bool = false) jsonb", "", jsonbInsert},
	{20160, "jsonb_merge_patch(target jsonb, patch jsonb) jsonb", "", jsonbMergePatch},
	{20161, "row_etag(record) text", "", rowETag},
	{3306, "jsonb_pretty(jsonb) text", "", jsonbPretty},
	{3301, "jsonb_concat(jsonb, jsonb) jsonb", "", jsonb.Concat},
	{3302, "jsonb_delete(jsonb, text) jsonb", "", jsonbDeleteKey},
	{3303, "jsonb_delete(jsonb, int4) jsonb", "", jsonbDeleteIndex},
	{3343, "jsonb_delete(jsonb, variadic text[]) jsonb", "", jsonbDeleteKeys},
	{3304, "jsonb_delete_path(jsonb, text[]) jsonb", "", jsonbDeletePath},
	{4046, "jsonb_contains(jsonb, jsonb) bool", "", jsonbContains},
	{4050, "jsonb_contained(jsonb, jsonb) bool", "", jsonbContained},
	{4047, "jsonb_exists(jsonb, text) bool", "", jsonbExists},
	{4048, "jsonb_exists_any(jsonb, text[]) bool", "", jsonbExistsAny},
	{4049, "jsonb_exists_all(jsonb, text[]) bool", "", jsonbExistsAll},
	{3176, "to_json(anyelement) json", "s", toJSON},
	{3787, "to_jsonb(anyelement) jsonb", "s", toJSONB},
	{3155, "row_to_json(record) json", "s", rowToJSON},
	{3156, "row_to_json(record, bool) json", "s", rowToJSON},
	{3153, "array_to_json(anyarray) json", "s", arrayToJSON},
	{3154, "array_to_json(anyarray, bool) json", "s", arrayToJSON},
	{3204, "json_to_record(json) record", "sn", fn.Set(jsonToRecord)},
	{3205, "json_to_recordset(json) setof record", "sn", fn.Set(jsonToRecordset)},
	{3490, "jsonb_to_record(jsonb) record", "sn", fn.Set(jsonToRecord)},
	{3491, "jsonb_to_recordset(jsonb) setof record", "sn", fn.Set(jsonToRecordset)},
	{3175, "json_agg(anyelement) json", "sa", fn.Start(newJSONAgg)},
	{3267, "jsonb_agg(anyelement) jsonb", "sa", fn.Start(newJSONBAgg)},
	{3197, "json_object_agg(any, any) json", "sa", fn.Start(newJSONObjectAgg)},
	{3270, "jsonb_object_agg(any, any) jsonb", "a", fn.Start(newJSONBObjectAgg)},
}

var null = value.Value{}
