// Package activity tests what sessions have of each other, and operators of them:
// notifications, pg_stat_activity, pg_stat_statements, the log of slow statements, sizes.
package activity
