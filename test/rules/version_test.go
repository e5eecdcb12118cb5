package rules

import (
	"strings"
	"testing"

	"nodedb.internal/services/base/product"
	"nodedb.internal/services/rpc/transport"
	"nodedb.internal/services/schema/catalog"
)

// formats identifies what a release stores and how its processes talk to each other.
type formats struct {
	catalog  int
	protocol string
}

// formatsByVersion has one line for each minor version. Never change the line of a version
// that was released; add a new one.
var formatsByVersion = map[string]formats{
	"0.2": {6, "nodedb/10"},
	"0.3": {7, "nodedb/11"},
}

func TestFormatsBelongToTheVersion(t *testing.T) {
	minor := product.Version[:strings.LastIndexByte(product.Version, '.')]
	if got, want := (formats{catalog.Format, transport.ALPN}), formatsByVersion[minor]; got != want {
		t.Errorf("version %s has the formats %v, but the code has %v: raise product.Version and add a line for it", minor, want, got)
	}
}
