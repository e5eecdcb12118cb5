package client

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"reflect"
	"testing"
)

func TestArgumentsAreNotBentByJSON(t *testing.T) {
	for want, arg := range map[any]any{
		`["\\x01ff",null,"\\x"]`: [][]byte{{1, 255}, nil, {}},
		"::1":                    netip.IPv6Loopback(),
		`["a"]`:                  []string{"a"},
		nil:                      [][]byte(nil),
	} {
		if got, err := convertArgument(arg); got != want || err != nil {
			t.Errorf("%v: got %v, %v, want %v", arg, got, err, want)
		}
	}
}

type orderStatus uint8

func (s orderStatus) Value() (driver.Value, error) { return []string{"new", "paid"}[s], nil }

type sealed struct{ Text string }

func (s *sealed) Value() (driver.Value, error) { return s.Text, nil }

type jsonColumn struct{ N int }

func (c jsonColumn) Value() (driver.Value, error) { return json.Marshal(c) }

type wideStatus int

func (s wideStatus) Value() (driver.Value, error) { return orderStatus(s).Value() }

func TestArgumentConversion(t *testing.T) {
	for _, c := range []struct {
		name      string
		arg, want any
	}{
		{"nullable strings", []sql.NullString{{String: "a", Valid: true}, {}}, `["a",null]`},
		{"Valuers of kind int", []wideStatus{0, 1}, `["new","paid"]`},
		{"Valuers of kind byte", []orderStatus{0, 1}, `["new","paid"]`},
		{"Valuers in two dimensions", [][2]wideStatus{{0, 1}}, `[["new","paid"]]`},
		{"Valuers in interfaces", []any{wideStatus(1), nil, (*sealed)(nil)}, `["paid",null,null]`},
		{"pointer to a slice of Valuers", &[]wideStatus{1}, `["paid"]`},
		{"elements with a pointer receiver", []sealed{{"x"}}, `["x"]`},
		{"Valuers that return their JSON", []jsonColumn{{1}}, `[{"N":1}]`},
		{"text that resembles JSON", []sql.NullString{{String: `{"b":1}`, Valid: true}}, `["{\"b\":1}"]`},
		{"IP address of 4 bytes", net.IP{10, 1, 2, 3}, "10.1.2.3"},
		{"IP address of 16 bytes", net.ParseIP("::1"), "::1"},
		{"nil IP address", net.IP(nil), nil},
		{"IP addresses", []net.IP{{10, 1, 2, 3}, nil}, `["10.1.2.3",null]`},
		{"network", &net.IPNet{IP: net.IP{10, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}, "10.0.0.0/8"},
		{"URL", &url.URL{Scheme: "file", Path: "/a"}, "file:///a"},
		{"big.Int without a pointer", *big.NewInt(7), "7"},
		{"struct", struct{ A []int }{[]int{1}}, `{"A":[1]}`},
		{"empty slice", []wideStatus{}, `[]`},
		{"nil map", map[string]int(nil), nil},
		{"replacement character", []string{"\ufffd"}, "[\"\ufffd\"]"},
	} {
		if got, err := convertArgument(c.arg); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %#v, %v, want %#v", c.name, got, err, c.want)
		}
	}
}

func TestArgumentsThatAreRefused(t *testing.T) {
	cycle := []any{nil}
	cycle[0] = cycle
	for name, arg := range map[string]any{
		"Valuer without its pointer":    sealed{"x"},
		"output parameter":              sql.Out{Dest: new(int)},
		"struct without visible fields": errors.New("x"),
		"invalid UTF-8 in a slice":      []string{"\xff"},
		"invalid UTF-8 in a map key":    map[string]int{"\xff": 1},
		"invalid UTF-8 in a field":      struct{ A *string }{new("\xff")},
		"slice that contains itself":    cycle,
	} {
		if got, err := convertArgument(arg); err == nil {
			t.Errorf("%s: got %#v, want an error", name, got)
		}
	}
}
