package group

import (
	"encoding/base64"
	"encoding/binary"
	"math"
	"slices"
	"strconv"
	"strings"

	"nodedb.internal/services/base/bytereader"
	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/change"
)

// Receipt describes the events that a consumer has received from one group.
type Receipt struct {
	// Resets is the number of times that the group had been reset when it was read.
	Resets uint32
	// Ranges is sorted by partition. It is empty if the read returned no events.
	Ranges []Range
}

// Range covers the events of a partition after From, up to and including To.
type Range struct {
	Partition int
	From, To  change.Position
}

func (r *Receipt) rangeOf(partition int) *Range {
	if i := slices.IndexFunc(r.Ranges, func(r Range) bool { return r.Partition == partition }); i >= 0 {
		return &r.Ranges[i]
	}
	return nil
}

// Without returns a copy of the receipt that does not cover a partition.
func (r Receipt) Without(partition int) Receipt {
	r.Ranges = slices.DeleteFunc(slices.Clone(r.Ranges), func(r Range) bool { return r.Partition == partition })
	return r
}

// Equal reports whether two receipts cover the same events.
func (r Receipt) Equal(other Receipt) bool {
	return r.Resets == other.Resets && slices.Equal(r.Ranges, other.Ranges)
}

// Token holds the receipts of several groups as text that needs no escaping in a URL. Its entries are
// separated by dots. An entry is a group's ID in decimal, a tilde, and the following in base64url:
//
//	uvarint(resets) {uvarint(partition) uvarint(len from) from uvarint(len to) to}...
//
// A token is not signed. It allows nothing that COMMIT OFFSET PARTITION does not, and it contains only
// positions of its own group.
type Token string

// maxReceipts limits the groups in a token. The receipt that was stored first is dropped.
const maxReceipts = 16

func entryPrefix(group catalog.ID) string { return strconv.FormatUint(uint64(group), 10) + "~" }

func (t Token) entries() []string {
	if t == "" {
		return nil
	}
	return strings.SplitN(string(t), ".", maxReceipts+1)
}

// Without returns the token without the receipt of a group.
func (t Token) Without(group catalog.ID) Token {
	prefix := entryPrefix(group)
	return Token(strings.Join(slices.DeleteFunc(t.entries(), func(e string) bool { return strings.HasPrefix(e, prefix) }), "."))
}

// With returns the token with r as the receipt of a group.
func (t Token) With(group catalog.ID, r Receipt) Token {
	b := binary.AppendUvarint(nil, uint64(r.Resets))
	for _, part := range r.Ranges {
		b = binary.AppendUvarint(b, uint64(part.Partition))
		b = append(binary.AppendUvarint(b, uint64(len(part.From))), part.From...)
		b = append(binary.AppendUvarint(b, uint64(len(part.To))), part.To...)
	}
	all := append(t.Without(group).entries(), entryPrefix(group)+base64.RawURLEncoding.EncodeToString(b))
	return Token(strings.Join(all[max(0, len(all)-maxReceipts):], "."))
}

var errBadToken = dberr.New(dberr.InvalidParameterValue, "the receipt is invalid").
	WithHint("Pass the receipt exactly as the read of this consumer group has returned it.")

// Receipt returns the receipt of a group, and whether the token has one.
func (t Token) Receipt(group catalog.ID) (r Receipt, found bool, err error) {
	prefix := entryPrefix(group)
	for _, entry := range t.entries() {
		if encoded, ok := strings.CutPrefix(entry, prefix); ok {
			r, err = decodeReceipt(encoded)
			return r, true, err
		}
	}
	return Receipt{}, false, nil
}

func decodeReceipt(encoded string) (Receipt, error) {
	b, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return Receipt{}, errBadToken
	}
	in := bytereader.New(b)
	r := Receipt{Resets: uint32(in.UpTo(math.MaxUint32))}
	for last := -1; in.Err() == nil && in.Len() > 0; {
		part := Range{Partition: int(in.UpTo(catalog.MaxPartitions - 1)), From: change.Position(in.Bytes()), To: change.Position(in.Bytes())}
		if part.Partition <= last || !part.To.Valid() || part.To <= part.From {
			return Receipt{}, errBadToken
		}
		r.Ranges, last = append(r.Ranges, part), part.Partition
	}
	if in.Err() != nil {
		return Receipt{}, errBadToken
	}
	return r, nil
}
