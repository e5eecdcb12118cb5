package codec

import "encoding/binary"

// appendStrings appends the cells of c that are not NULL.
func (e *Encoder) appendStrings(dst []byte, c *Column) []byte {
	if e.codes == nil {
		e.codes = make(map[string]int64)
	}
	e.dictionary, e.lengths, e.present = e.dictionary[:0], e.lengths[:0], e.present[:0]
	for i, cell := range c.Cells {
		if c.IsNull(i) {
			continue
		}
		code, known := e.codes[cell]
		if !known {
			code = int64(len(e.dictionary))
			e.codes[cell] = code
			e.dictionary, e.lengths = append(e.dictionary, cell), append(e.lengths, int64(len(cell)))
		}
		e.present = append(e.present, code)
	}
	dst = e.AppendInts(binary.AppendUvarint(dst, uint64(len(e.dictionary))), e.lengths)
	for _, cell := range e.dictionary {
		dst = append(dst, cell...)
	}
	clear(e.codes)
	clear(e.dictionary)
	return e.AppendInts(dst, e.present)
}

// readStrings fills dst with a list of strings, which share one new allocation.
func (d *Decoder) readStrings(dst []string) {
	d.lengths = Resize(d.lengths, d.Count(len(dst)))
	d.Ints(d.lengths)
	total := 0
	for _, length := range d.lengths {
		if !d.Require(length >= 0 && length <= int64(len(d.rest)-total)) {
			return
		}
		total += int(length)
	}
	text := string(d.Bytes(total))
	d.dictionary = d.dictionary[:0]
	for _, length := range d.lengths {
		d.dictionary, text = append(d.dictionary, text[:length]), text[length:]
	}
	codes := Resize(d.lengths, len(dst))
	d.lengths = codes
	d.Ints(codes)
	for i, code := range codes {
		if !d.Require(uint64(code) < uint64(len(d.dictionary))) {
			return
		}
		dst[i] = d.dictionary[code]
	}
}
