package viewdef

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
)

// maxName is the maximum length of an identifier, in bytes.
const maxName = 63

// Names records the names that are in use, and how many times each was requested.
type Names map[string]int

// Fresh reserves and returns an unused name: want itself, or want with a numeric suffix.
func (n Names) Fresh(want string) string {
	name := want
	for ; n[name] > 0; n[want]++ {
		end := "_" + strconv.Itoa(n[want])
		name = strings.ToValidUTF8(want[:min(len(want), maxName-len(end))], "") + end
	}
	n[name]++
	return name
}

// Qualified returns a name quoted for SQL, with its schema unless schema is empty.
func Qualified(schema, name string) string {
	if schema == "" {
		return sql.QuoteName(name)
	}
	return sql.QuoteName(schema) + "." + sql.QuoteName(name)
}
