package calendar

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // all nodes must use the same time zone data

	"nodedb.internal/services/base/dberr"
)

// zoneCache holds the locations by lower-case name; there are a few hundred.
var zoneCache struct {
	sync.RWMutex
	m map[string]*time.Location // guarded by RWMutex
}

const maxCachedZones = 4096

// LoadZone finds a zone by IANA name in any case, abbreviation, or POSIX form
// such as EST5EDT or UTC+3 (hours west).
func LoadZone(name string) (*time.Location, error) {
	key := strings.ToLower(name)
	zoneCache.RLock()
	loc := zoneCache.m[key]
	zoneCache.RUnlock()
	if loc != nil {
		return loc, nil
	}
	loc = findZone(name, key)
	if loc == nil {
		return nil, ErrZone(name)
	}
	zoneCache.Lock()
	defer zoneCache.Unlock()
	if zoneCache.m == nil || len(zoneCache.m) >= maxCachedZones {
		zoneCache.m = map[string]*time.Location{}
	}
	zoneCache.m[key] = loc
	return loc, nil
}

// ErrZone returns the error for an unknown time zone.
func ErrZone(name string) error {
	return dberr.New(dberr.InvalidParameterValue, "time zone \"%s\" not recognized", name)
}

func findZone(name, key string) *time.Location {
	switch key {
	case "utc", "gmt", "z", "zulu", "uct", "ut", "etc/utc":
		return time.UTC
	case "", "local", "default":
		return nil
	}
	if strings.ContainsAny(name, `\ `) || strings.Contains(name, "..") || strings.HasPrefix(name, "/") {
		return nil
	}
	if loc := ianaZone(name, key); loc != nil {
		return loc
	}
	if off, ok := Abbreviations[key]; ok {
		return time.FixedZone(strings.ToUpper(key), off)
	}
	return posixZone(name)
}

// ianaZone loads an IANA zone whose name may be in the wrong case. It tries the usual spellings,
// which have a capital after each / - and _, or are all capitals.
func ianaZone(name, key string) *time.Location {
	for _, n := range []string{zoneSpellings[key], name, titleCase(key), strings.ToUpper(key)} {
		if n == "" {
			continue
		}
		if loc, err := time.LoadLocation(n); err == nil {
			return loc
		}
	}
	return nil
}

func titleCase(s string) string {
	b := []byte(s)
	up := true
	for i, c := range b {
		if up && c >= 'a' && c <= 'z' {
			b[i] -= 'a' - 'A'
		}
		up = c == '/' || c == '-' || c == '_'
	}
	return string(b)
}

// posixForm matches NAME+h[:mm[:ss]], in hours west, optionally followed by a daylight saving time
// name and rule.
var posixForm = regexp.MustCompile(`^([A-Za-z]{3,}|<[^<>]{3,}>)?([+-]?)(\d{1,3})(?::([0-5]?\d))?(?::([0-5]?\d))?(?:([A-Za-z]{3,}|<[^<>]{3,}>)([^,]*)(,[^,]+,[^,]+)?)?$`)

// posixZone parses a zone in the format of the TZ environment variable. If no rule is given,
// daylight saving time follows the United States rule.
func posixZone(name string) *time.Location {
	name = strings.ToUpper(name)
	m := posixForm.FindStringSubmatch(name)
	if m == nil || m[1] == "" && m[6] != "" {
		return nil
	}
	seconds := 0
	for i, unit := range []int{3600, 60, 1} {
		n, _ := strconv.Atoi(m[3+i])
		seconds += n * unit
	}
	if seconds > 167*3600+3599 {
		return nil
	}
	if m[2] != "-" {
		seconds = -seconds
	}
	if m[1] == "" { // only an offset, without a name
		return time.FixedZone("", seconds)
	}
	if m[6] != "" && m[8] == "" {
		name += ",M3.2.0,M11.1.0"
	}
	loc, err := time.LoadLocationFromTZData(m[0], zoneFile(strings.Trim(m[1], "<>"), seconds, name))
	if err != nil {
		return nil
	}
	return loc
}

// zoneFile builds a TZif file (RFC 8536) that has no transitions and is defined entirely by rule.
func zoneFile(abbrev string, secondsEast int, rule string) []byte {
	head := func(version byte, types, chars int) []byte {
		b := append([]byte("TZif"), version)
		b = append(b, make([]byte, 15+4*4)...)
		b = binary.BigEndian.AppendUint32(b, uint32(types))
		return binary.BigEndian.AppendUint32(b, uint32(chars))
	}
	b := append(head('2', 0, 0), head('2', 1, len(abbrev)+1)...)
	b = binary.BigEndian.AppendUint32(b, uint32(int32(secondsEast)))
	b = append(b, 0, 0) // not daylight saving time; abbreviation index 0
	b = append(append(b, abbrev...), 0)
	return append(append(append(b, '\n'), rule...), '\n')
}

// FixedZone returns a zone with a fixed offset from UTC, for SET TIME ZONE with a number or an
// interval. SHOW prints the name of that zone.
func FixedZone(secondsEast int) *time.Location {
	sign, s := byte('+'), secondsEast
	if s < 0 {
		sign, s = '-', -s
	}
	name := []byte{'<', sign}
	name = fmt.Appendf(name, "%02d", s/3600)
	if s%3600 != 0 {
		name = fmt.Appendf(name, ":%02d", s/60%60)
	}
	if s%60 != 0 {
		name = fmt.Appendf(name, ":%02d", s%60)
	}
	return time.FixedZone(string(name[1:]), secondsEast)
}
