package viewdef

import (
	"strconv"
	"strings"

	"nodedb.internal/gateway-svc/internal/sql"
)

// maxName is the size of the longest identifier, in bytes.
const maxName = 63

// Names are those that are taken, with how often each was asked for.
type Names map[string]int

// Fresh takes and returns a name: the one that is asked for, or that with a number.
func (n Names) Fresh(want string) string {
	name := want
	for ; n[name] > 0; n[want]++ {
		end := "_" + strconv.Itoa(n[want])
		name = strings.ToValidUTF8(want[:min(len(want), maxName-len(end))], "") + end
	}
	n[name]++
	return name
}

// Qualified returns a name as SQL; schema may be empty.
func Qualified(schema, name string) string {
	if schema == "" {
		return sql.QuoteName(name)
	}
	return sql.QuoteName(schema) + "." + sql.QuoteName(name)
}
