package series

import "slices"

// Points is a Batch as a client wrote it, before the gateway has resolved its column names.
// In the Batch, the "column ID" of a tag or a field is a position in Names.
//
// Each field vector has type float8, int8, bool or text. If a client wrote one field with
// several types, Names lists the name once for each type. A name that is used both as a tag
// and as a field is also listed twice. The gateway converts values or rejects their rows.
type Points struct {
	Names []string
	Batch
}

// Append appends the wire form: uvarint(names) {uvarint(len name) name}..., then the Batch.
func (p *Points) Append(dst []byte) []byte { return p.Batch.Append(appendStrings(dst, p.Names)) }

// DecodePoints decodes the output of Append, and checks that every column has a name.
func DecodePoints(data []byte) (*Points, error) {
	names, data, ok := cutStrings[string](data)
	if !ok {
		return nil, errMalformed
	}
	b, err := DecodeBatch(data)
	if err != nil {
		return nil, err
	}
	unnamed := func(column uint32) bool { return uint64(column) >= uint64(len(names)) }
	if slices.ContainsFunc(b.Columns, unnamed) {
		return nil, errMalformed
	}
	for _, tags := range b.Series {
		for column := range tags.All() {
			if unnamed(column) {
				return nil, errMalformed
			}
		}
	}
	return &Points{Names: names, Batch: *b}, nil
}
