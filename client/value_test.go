package client

import (
	"net/netip"
	"testing"
)

func TestArgumentsAreNotBentByJSON(t *testing.T) {
	for want, arg := range map[any]any{
		`["\\x01ff",null,"\\x"]`: [][]byte{{1, 255}, nil, {}},
		"::1":                    netip.IPv6Loopback(),
		`["a"]`:                  []string{"a"},
		nil:                      [][]byte(nil),
	} {
		if got, err := param(arg); got != want || err != nil {
			t.Errorf("%v: got %v, %v, want %v", arg, got, err, want)
		}
	}
}
