package resp

import (
	"regexp"
	"strings"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestEveryCodeHasAReply(t *testing.T) {
	word := regexp.MustCompile(`^(ERR|NOAUTH|WRONGPASS|NOPERM|WRONGTYPE|OOM|LOADING|TRYAGAIN|CLUSTERDOWN|UNKNOWN|READONLY) \S`)
	for _, code := range dberr.Codes() {
		reply := Failure(dberr.New(code, "it failed"))
		if !word.MatchString(reply) || strings.HasPrefix(reply, "UNKNOWN") != (code.Safety() == dberr.Unknown) {
			t.Errorf("%v is %q", code, reply)
		}
	}
}
