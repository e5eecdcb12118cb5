package session

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/charset"
	"nodedb.internal/services/sql/value"
)

// ServerVersion is the server_version that clients parse to detect features. It consists of the
// PostgreSQL version whose dialect NodeDB implements, and the product name.
const ServerVersion = "15.0 (NodeDB)"

// Report is a setting whose changes are reported to the client.
type Report struct{ Name, Value string }

// reported maps the lower-case names of the settings that PostgreSQL 15 reports to their usual
// capitalization.
var reported = map[string]string{
	"application_name":              "application_name",
	"client_encoding":               "client_encoding",
	"datestyle":                     "DateStyle",
	"default_transaction_read_only": "default_transaction_read_only",
	"in_hot_standby":                "in_hot_standby",
	"integer_datetimes":             "integer_datetimes",
	"intervalstyle":                 "IntervalStyle",
	"is_superuser":                  "is_superuser",
	"server_encoding":               "server_encoding",
	"server_version":                "server_version",
	"session_authorization":         "session_authorization",
	"standard_conforming_strings":   "standard_conforming_strings",
	"timezone":                      "TimeZone",
}

// defaults contains the default values of the settings that the frontend uses or reports. The
// gateway handles all other settings.
var defaults = map[string]string{
	"application_name":                    "",
	"bytea_output":                        "hex",
	"client_encoding":                     "UTF8",
	"client_min_messages":                 "notice",
	"datestyle":                           "ISO, MDY",
	"default_transaction_read_only":       "off",
	"extra_float_digits":                  "1",
	"idle_in_transaction_session_timeout": "0",
	"idle_session_timeout":                "0",
	"in_hot_standby":                      "off",
	"integer_datetimes":                   "on",
	"intervalstyle":                       "postgres",
	"is_superuser":                        "off",
	"server_encoding":                     "UTF8",
	"server_version":                      ServerVersion,
	"session_authorization":               "",
	"standard_conforming_strings":         "on",
	"statement_timeout":                   "0",
	"timezone":                            "UTC",
}

// settings contains the settings that the frontend uses, and the values derived from them.
type settings struct {
	user      string            // the default of session_authorization
	superuser bool              // the default of is_superuser
	current   map[string]string // values that override the defaults
	changed   []string          // reported settings that changed, in order; initially shared

	env               *value.Env
	charset           *charset.Charset // the client's encoding
	statementTimeout  time.Duration
	idleInTransaction time.Duration
	idleSession       time.Duration
	minMessages       int
	readOnly          bool
}

// unchanged contains the initial settings. They are computed only once, because every HTTP request
// creates a session.
var unchanged = func() (t settings) {
	t.changed = slices.Clip(slices.Sorted(maps.Keys(reported)))
	t.recomputeDerived()
	return t
}()

func (t *settings) init(c Client) {
	*t = unchanged
	t.user, t.superuser, t.current, t.env = c.User, c.Superuser, map[string]string{}, new(*unchanged.env)
}

func (t *settings) get(name string) string {
	switch v, ok := t.current[name]; {
	case ok:
		return v
	case name == "session_authorization":
		return t.user
	case name == "is_superuser" && t.superuser:
		return "on"
	}
	return defaults[name]
}

func (t *settings) set(name, v string) {
	if _, mine := defaults[name]; !mine {
		return
	}
	before := t.get(name)
	t.current[name] = v
	t.noteChange(name, before)
}

func (t *settings) reset(name string) {
	before := t.get(name)
	delete(t.current, name)
	t.noteChange(name, before)
}

func (t *settings) noteChange(name, before string) {
	if t.get(name) == before {
		return
	}
	t.recomputeDerived()
	if _, ok := reported[name]; !ok {
		return
	}
	for _, c := range t.changed {
		if c == name {
			return
		}
	}
	t.changed = append(t.changed, name)
}

func (t *settings) takeReports() []Report {
	if len(t.changed) == 0 {
		return nil
	}
	all := make([]Report, len(t.changed))
	for i, name := range t.changed {
		all[i] = Report{Name: reported[name], Value: t.get(name)}
	}
	t.changed = nil
	return all
}

// recomputeDerived recomputes the values that depend on the settings. The gateway has already validated the
// settings, so a value that cannot be parsed here is ignored.
func (t *settings) recomputeDerived() {
	if env, err := value.NewEnv(t.current); err == nil {
		t.env = env
	}
	if t.charset, _ = charset.Lookup(t.get("client_encoding")); t.charset == nil {
		t.charset = charset.UTF8
	}
	t.statementTimeout = parseDuration(t.get("statement_timeout"))
	t.idleInTransaction = parseDuration(t.get("idle_in_transaction_session_timeout"))
	t.idleSession = parseDuration(t.get("idle_session_timeout"))
	t.readOnly = t.get("default_transaction_read_only") == "on"
	t.minMessages = severityRank(t.get("client_min_messages"))
}

var timeUnits = []struct {
	suffix string
	unit   time.Duration
}{
	{"us", time.Microsecond}, {"ms", time.Millisecond}, {"min", time.Minute},
	{"s", time.Second}, {"h", time.Hour}, {"d", 24 * time.Hour},
}

// parseDuration parses a time setting whose default unit is milliseconds.
func parseDuration(v string) time.Duration {
	v = strings.TrimSpace(v)
	unit := time.Millisecond
	for _, u := range timeUnits {
		if rest, ok := strings.CutSuffix(v, u.suffix); ok {
			v, unit = strings.TrimSpace(rest), u.unit
			break
		}
	}
	n, err := strconv.ParseFloat(v, 64)
	if err != nil || n <= 0 || n > float64(1<<62)/float64(unit) {
		return 0
	}
	return time.Duration(n * float64(unit))
}

// severityRank orders the values of client_min_messages.
func severityRank(s string) int {
	switch strings.ToLower(s) {
	case "debug5", "debug4", "debug3", "debug2", "debug1", "debug":
		return 0
	case "log":
		return 1
	case "notice":
		return 2
	case "warning":
		return 3
	case "error":
		return 4
	}
	return 2
}

// allowsNotice reports whether client_min_messages lets a notice through. INFO is always sent.
func (t *settings) allowsNotice(n *rpcclient.Notice) bool {
	return n.Severity == "INFO" || severityRank(n.Severity) >= t.minMessages
}

// sendNotices passes the notices that client_min_messages allows to out.
func (t *settings) sendNotices(notices []rpcclient.Notice, out Output) error {
	for i := range notices {
		if t.allowsNotice(&notices[i]) {
			if err := out.Notice(&notices[i]); err != nil {
				return err
			}
		}
	}
	return nil
}
