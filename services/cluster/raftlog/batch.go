package raftlog

const batchHeader = 32

// batch is the header of a batch.
type batch struct {
	length  int
	records int
	salt    uint64
	seq     uint64
	crc     uint32
}

// sealBatch fills in the header of b, which holds space for the header followed by the records.
func sealBatch(b []byte, records int, salt, seq uint64) {
	le.PutUint32(b, uint32(len(b)))
	le.PutUint32(b[4:], uint32(records))
	le.PutUint64(b[8:], salt)
	le.PutUint64(b[16:], seq)
	le.PutUint32(b[24:], checksum(b[batchHeader:]))
	le.PutUint32(b[28:], checksum(b[:28]))
}

// readBatchHeader decodes the header at the start of b and reports whether it is valid. It does not
// check the records.
func readBatchHeader(b []byte) (h batch, ok bool) {
	if len(b) < batchHeader || checksum(b[:28]) != le.Uint32(b[28:]) {
		return h, false
	}
	h = batch{int(le.Uint32(b)), int(le.Uint32(b[4:])), le.Uint64(b[8:]), le.Uint64(b[16:]), le.Uint32(b[24:])}
	if h.length < batchHeader+recordHeader || h.length%8 != 0 || h.records < 1 {
		return h, false
	}
	return h, true
}

// whole reports whether b holds the entire batch with a correct checksum.
func (h *batch) whole(b []byte) bool {
	return h.length <= len(b) && checksum(b[batchHeader:h.length]) == h.crc
}
