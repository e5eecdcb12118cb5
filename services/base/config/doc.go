// Package config loads settings from flags, NODEDB_* environment variables and a YAML file, in that
// order of precedence.
//
// Each setting is registered once, next to the code that reads it, with a variable that holds its
// default. A setting named log-level has the flag --log-level, the variable NODEDB_LOG_LEVEL and
// the file key log-level, which may also be nested (log: {level: info}). An unknown key is an
// error, so that a misspelling cannot silently leave the default in effect.
package config
