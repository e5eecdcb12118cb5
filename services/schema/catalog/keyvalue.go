package catalog

import (
	"strconv"
	"strings"
)

var keyValueRules = engineRules{formatOptions: formatTTL, parseOptions: parseTTL}

// ttlMark precedes the time to live, in seconds, in the DumpMarker of a key-value collection.
const ttlMark = "_ttl_"

func formatTTL(c *Collection) string {
	if c.TTL <= 0 {
		return ""
	}
	return ttlMark + strconv.FormatInt(c.TTL, 10)
}

func parseTTL(c *Collection, suffix string) bool {
	digits, found := strings.CutPrefix(suffix, ttlMark)
	ttl, err := strconv.ParseUint(digits, 10, 40)
	if suffix != "" && (!found || err != nil) {
		return false
	}
	c.TTL = int64(ttl)
	return true
}
