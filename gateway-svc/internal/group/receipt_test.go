package group

import (
	"net/url"
	"testing"

	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

var sampleReceipt = Receipt{Resets: 3, Ranges: []Range{
	{Partition: 0, From: change.End(0), To: change.NewPosition(9, 0, change.Message, []byte("\xff.~/"))},
	{Partition: 63, From: change.End(7), To: change.End(8)},
}}

func TestTokenKeepsTheNewestReceiptOfEachGroup(t *testing.T) {
	var token Token
	for id := range catalog.ID(maxReceipts + 1) {
		token = token.With(id, Receipt{}).With(id, sampleReceipt)
	}
	token = token.Without(1)
	for id := range catalog.ID(maxReceipts + 1) {
		r, found, err := token.Receipt(id)
		if err != nil || found != (id > 1) || found && !r.Equal(sampleReceipt) {
			t.Errorf("group %d: got %v, %t, %v", id, r, found, err)
		}
	}
	if escaped := url.QueryEscape(string(token)); escaped != string(token) {
		t.Errorf("the token needs escaping: %s", escaped)
	}
}

func TestTokenRefusesRangesThatNoReadProduces(t *testing.T) {
	forward := Range{From: change.End(1), To: change.End(2)}
	whole := Token("").With(5, sampleReceipt)
	for name, token := range map[string]Token{
		"going back":           Token("").With(5, Receipt{Ranges: []Range{{From: forward.To, To: forward.From}}}),
		"a repeated partition": Token("").With(5, Receipt{Ranges: []Range{forward, forward}}),
		"an unknown partition": Token("").With(5, Receipt{Ranges: []Range{{Partition: catalog.MaxPartitions, To: forward.To}}}),
		"an invalid position":  Token("").With(5, Receipt{Ranges: []Range{{To: "x"}}}),
		"truncated":            whole[:len(whole)-4],
		"empty":                "5~",
		"not base64":           "5~*",
	} {
		if r, _, err := token.Receipt(5); err == nil {
			t.Errorf("%s: got %v", name, r)
		}
	}
}
