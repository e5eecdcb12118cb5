package grant

import (
	"slices"
	"strings"

	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/schema/catalog"
)

// SlowSetting names the setting that determines which statements of a session are logged.
const SlowSetting = "log_min_duration_statement"

// inert lists the other settings that only superusers may change in PostgreSQL. They have no effect
// in NodeDB.
var inert = strings.Fields(`commit_delay compute_query_id deadlock_timeout debug_discard_caches jit_dump_bitcode lc_messages
	lo_compat_privileges log_duration log_error_verbosity log_executor_stats log_lock_waits log_min_duration_sample
	log_min_error_statement log_min_messages log_parameter_max_length log_parser_stats log_planner_stats
	log_replication_commands log_statement log_statement_sample_rate log_statement_stats log_temp_files
	log_transaction_sample_rate max_stack_depth session_replication_role track_activities track_counts track_functions
	track_io_timing track_wal_io_timing update_process_title wal_compression wal_init_zero wal_recycle zero_damaged_pages`)

// MaySet reports whether a role may change a setting, whose name must be in lower case. Users
// upgraded from a release without privileges may still change the inert settings.
func MaySet(role *security.Role, name string) bool {
	if name == SlowSetting {
		return role != nil && role.Superuser
	}
	return !slices.Contains(inert, name) || role.Inherits(catalog.OwnAllObjects)
}
