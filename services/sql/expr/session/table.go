// Package session implements the functions that report on the session and the server: users,
// settings, encodings, human-readable sizes, sleeping, advisory locks, and compatibility functions
// with constant results.
//
// Functions about tables and other objects are in package expr, because they need its function
// registry.
package session

import (
	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// Functions lists the functions about the session and the server.
var Functions = []fn.Def{
	{745, "current_user() name", "s", currentUser},
	{746, "session_user() name", "s", sessionUser},
	{710, "getpgusername() name", "s", currentUser},
	{861, "current_database() name", "s", currentDatabase},
	{1402, "current_schema() name", "s", currentSchema},
	{1403, "current_schemas(bool) name[]", "s", currentSchemas},
	{2077, "current_setting(text) text", "s", currentSetting},
	{3294, "current_setting(text, bool) text", "s", currentSetting},
	{2078, "set_config(text, text, bool) text", "nv", setConfig},
	{89, "version() text", "s", version},
	{1574, "nextval(regclass) int8", "v", nextval},
	{1575, "currval(regclass) int8", "v", currval},
	{2559, "lastval() int8", "v", lastval},
	{1576, "setval(regclass, int8) int8", "vo", setval},
	{1765, "setval(regclass, int8, bool) int8", "vo", setvalCalled},
	{4032, "pg_sequence_last_value(regclass) int8", "v", sequenceLastValue},
	{2026, "pg_backend_pid() int4", "s", backendPID},
	{810, "pg_client_encoding() name", "s", clientEncoding},
	{1039, "getdatabaseencoding() name", "s", encodingName},
	{1597, "pg_encoding_to_char(int4) name", "s", encodingToChar},
	{1264, "pg_char_to_encoding(name) int4", "s", charToEncoding},
	{2319, "pg_encoding_max_length(int4) int4", "", encodingMaxLength},
	{2196, "inet_client_addr() inet", "ns", returnNull0},
	{2198, "inet_server_addr() inet", "ns", returnNull0},
	{2197, "inet_client_port() int4", "ns", returnNull0},
	{2199, "inet_server_port() int4", "ns", returnNull0},
	{2288, "pg_size_pretty(int8) text", "", sizePretty},
	{3166, "pg_size_pretty(numeric) text", "", sizePrettyNumeric},
	{3334, "pg_size_bytes(text) int8", "", sizeBytes},
	{2943, "txid_current() int8", "s", transactionID},
	{3348, "txid_current_if_assigned() int8", "s", transactionID},
	{3810, "pg_is_in_recovery() bool", "v", returnFalse0},
	{2855, "pg_is_other_temp_schema(oid) bool", "s", isOtherTempSchema},
	{2854, "pg_my_temp_schema() oid", "s", myTempSchema},
	{315, "pg_jit_available() bool", "v", returnFalse0},
	{3163, "pg_trigger_depth() int4", "s", triggerDepth},
	{1291, "suppress_redundant_updates_trigger() trigger", "v", fn.TriggerOnly("suppress_redundant_updates_trigger")},
	{2560, "pg_postmaster_start_time() timestamptz", "s", startTime},
	{2034, "pg_conf_load_time() timestamptz", "s", startTime},
	{2626, "pg_sleep(float8) void", "v", sleep},
	{3935, "pg_sleep_for(interval) void", "v", sleepFor},
	{3936, "pg_sleep_until(timestamptz) void", "v", sleepUntil},
	{2892, "pg_advisory_unlock_all() void", "v", unlockAll},
	{2884, "pg_advisory_unlock(int8) bool", "v", advisoryLockFunc(unlock)},
	{2885, "pg_advisory_unlock_shared(int8) bool", "v", advisoryLockFunc(unlock | shared)},
	{2890, "pg_advisory_unlock(int4, int4) bool", "v", advisoryLockFunc(unlock)},
	{2891, "pg_advisory_unlock_shared(int4, int4) bool", "v", advisoryLockFunc(unlock | shared)},
	{2880, "pg_advisory_lock(int8) void", "v", advisoryLockFunc(0)},
	{2881, "pg_advisory_lock_shared(int8) void", "v", advisoryLockFunc(shared)},
	{2882, "pg_try_advisory_lock(int8) bool", "v", advisoryLockFunc(try)},
	{2883, "pg_try_advisory_lock_shared(int8) bool", "v", advisoryLockFunc(try | shared)},
	{3089, "pg_advisory_xact_lock(int8) void", "v", advisoryLockFunc(xact)},
	{3090, "pg_advisory_xact_lock_shared(int8) void", "v", advisoryLockFunc(xact | shared)},
	{3091, "pg_try_advisory_xact_lock(int8) bool", "v", advisoryLockFunc(try | xact)},
	{3092, "pg_try_advisory_xact_lock_shared(int8) bool", "v", advisoryLockFunc(try | xact | shared)},
	{2886, "pg_advisory_lock(int4, int4) void", "v", advisoryLockFunc(0)},
	{2887, "pg_advisory_lock_shared(int4, int4) void", "v", advisoryLockFunc(shared)},
	{2888, "pg_try_advisory_lock(int4, int4) bool", "v", advisoryLockFunc(try)},
	{2889, "pg_try_advisory_lock_shared(int4, int4) bool", "v", advisoryLockFunc(try | shared)},
	{3093, "pg_advisory_xact_lock(int4, int4) void", "v", advisoryLockFunc(xact)},
	{3094, "pg_advisory_xact_lock_shared(int4, int4) void", "v", advisoryLockFunc(xact | shared)},
	{3095, "pg_try_advisory_xact_lock(int4, int4) bool", "v", advisoryLockFunc(try | xact)},
	{3096, "pg_try_advisory_xact_lock_shared(int4, int4) bool", "v", advisoryLockFunc(try | xact | shared)},
	{2561, "pg_blocking_pids(int4) int4[]", "v", noPIDs},
	{3376, "pg_safe_snapshot_blocking_pids(int4) int4[]", "v", noPIDs},
	{6121, "pg_relation_is_publishable(regclass) bool", "s", returnFalse1},
	{3035, "pg_listening_channels() setof text", "s", fn.Set(listeningChannels)},
	{3036, "pg_notify(text, text) void", "nvo", notify},
	{2171, "pg_cancel_backend(int4) bool", "vo", cancelBackend},
	{2096, "pg_terminate_backend(pid int4, timeout int8 = 0) bool", "vo", terminateBackend},
	{20800, "pg_stat_statements_reset(userid oid = 0, dbid oid = 0, queryid int8 = 0) void", "v", resetStatements},
	{3424, "pg_partition_root(regclass) regclass", "", returnNull1},
	{3425, "pg_partition_ancestors(partitionid regclass) setof regclass", "v", fn.Set(noRows)},
	{3778, "pg_tablespace_location(oid) text", "s", emptyText},
	{3408, "pg_get_partition_constraintdef(oid) text", "s", returnNull1},
	{6120, "pg_get_replica_identity_index(regclass) regclass", "s", returnNull1},
	{2878, "pg_stat_get_live_tuples(oid) int8", "s", statZero},
	{1928, "pg_stat_get_numscans(oid) int8", "s", statZero},
	{3815, "pg_collation_is_visible(oid) bool", "s", alwaysVisible},
	{2093, "pg_conversion_is_visible(oid) bool", "s", alwaysVisible},
	{2083, "pg_opclass_is_visible(oid) bool", "s", alwaysVisible},
	{3829, "pg_opfamily_is_visible(oid) bool", "s", alwaysVisible},
	{3403, "pg_statistics_obj_is_visible(oid) bool", "s", alwaysVisible},
	{3758, "pg_ts_config_is_visible(oid) bool", "s", alwaysVisible},
	{3757, "pg_ts_dict_is_visible(oid) bool", "s", alwaysVisible},
	{3756, "pg_ts_parser_is_visible(oid) bool", "s", alwaysVisible},
	{3768, "pg_ts_template_is_visible(oid) bool", "s", alwaysVisible},
}

var (
	null     = value.Value{}
	trueVal  = value.NewBool(true)
	falseVal = value.NewBool(false)
)
