// Package activity tests how sessions communicate and how operators observe them: notifications,
// pg_stat_activity, pg_stat_statements, the slow statement log, and object sizes.
package activity
