package settings

import "testing"

func TestCheck(t *testing.T) {
	for _, c := range [...]struct{ name, value, want string }{
		{"statement_timeout", "1500", "1500ms"}, {"statement_timeout", "2s", "2s"}, {"lock_timeout", "60000ms", "1min"},
		{"statement_timeout", "0", "0"}, {"extra_float_digits", "3", "3"},
		{"client_encoding", "utf-8", "UTF8"}, {"work_mem", "65536", "64MB"},
		{"jit", "t", "on"}, {"my.own", "x", "x"}, {"TimeZone", "Europe/Berlin", "Europe/Berlin"}, {"intervalstyle", "ISO_8601", "iso_8601"},
		{"application_name", "caf\u00e9", "caf??"},
	} {
		got, err := Check(c.name, "", c.value)
		if err != nil || got != c.want {
			t.Errorf("%s = %s: got %q and %v, want %q", c.name, c.value, got, err, c.want)
		}
	}
	for _, c := range [...]struct{ name, value, want string }{
		{"nonsense", "1", `unrecognized configuration parameter "nonsense"`},
		{"extra_float_digits", "4", `4 is outside the valid range for parameter "extra_float_digits" (-15 .. 3)`},
		{"jit", "maybe", `parameter "jit" requires a Boolean value`},
		{"server_version", "1", `parameter "server_version" cannot be changed`},
		{"TimeZone", "Nowhere", `invalid value for parameter "TimeZone": "Nowhere"`},
		{"bytea_output", "x", `invalid value for parameter "bytea_output": "x"`},
	} {
		if _, err := Check(c.name, "", c.value); err == nil || err.Error() != c.want {
			t.Errorf("%s = %s: got %v, want %s", c.name, c.value, err, c.want)
		}
	}
}

// The part of DateStyle that a new value omits stays unchanged, except as implied by German and
// DEFAULT. The expected values are from PostgreSQL 15.
func TestDateStyle(t *testing.T) {
	for _, c := range [...]struct{ now, value, want string }{
		{"ISO, MDY", "dmy", "ISO, DMY"}, {"ISO, YMD", "SQL", "SQL, YMD"},
		{"ISO, MDY", "German", "German, DMY"}, {"ISO, YMD", "german", "German, DMY"},
		{"ISO, DMY", "german, mdy", "German, MDY"}, {"ISO, DMY", "mdy, german", "German, MDY"},
		{"SQL, YMD", "default", "ISO, MDY"}, {"ISO, YMD", "german, default", "German, MDY"},
		{"ISO, YMD", "default,sql", "SQL, MDY"}, {"SQL, DMY", "ymd,default", "ISO, YMD"},
		{"SQL, DMY", "iso,iso", "ISO, DMY"}, {"ISO, DMY", "mdy,us", "ISO, MDY"},
		{"ISO, MDY", "iso,sql", ""}, {"ISO, MDY", "ymd,dmy", ""}, {"ISO, DMY", "", "ISO, DMY"}, {"ISO, MDY", "iso,", ""},
	} {
		got, err := Check("datestyle", c.now, c.value)
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%s after %s: got %q and %v, want %q", c.value, c.now, got, err, c.want)
		}
	}
}

// Every default is a valid value of its parameter, in canonical form.
func TestDefaults(t *testing.T) {
	for _, p := range All() {
		if p.fixed != "" || p.check == nil {
			continue
		}
		if got, err := p.check(p, p.Default); err != nil || got != p.Default {
			t.Errorf("%s: the default %q becomes %q (%v)", p.Name, p.Default, got, err)
		}
	}
}
