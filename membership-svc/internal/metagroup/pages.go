package metagroup

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/fnv"
)

// bbolt checks a file in its own goroutines, where a panic caused by a corrupt page cannot be
// recovered, and it trusts much of a file while opening it. This file therefore checks the raw
// pages first, so that a file that passes can be opened and read safely. Record checksums detect
// the corruption that the structure does not reveal.
//
// The format is bbolt's version 2, little-endian. Each page has pageSize bytes and a header {id
// u64, flags u16, count u16, overflow u32}. Pages 0 and 1 are meta pages.

// pageSize is the page size of the files that this package creates, regardless of the machine's
// page size.
const pageSize = 4096

const (
	pageHeader = 16
	elemSize   = 16 // bytes per element of a branch or leaf page

	branchPage   = 0x01
	leafPage     = 0x02
	freelistPage = 0x10

	bucketElem   = 0x01
	bucketHeader = 16

	metaMagic   = 0xED0CDAED
	metaVersion = 2

	noFreelist = ^uint64(0)
)

// pageMeta is a meta page's content.
type pageMeta struct{ root, freelist, pages, txid uint64 }

// readMeta decodes meta page n and reports whether it is intact.
func readMeta(b []byte, n int) (pageMeta, bool) {
	if len(b) < (n+1)*pageSize {
		return pageMeta{}, false
	}
	m := b[n*pageSize+pageHeader:]
	u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
	h := fnv.New64a()
	h.Write(m[:56])
	if u32(m) != metaMagic || u32(m[4:]) != metaVersion || u32(m[8:]) != pageSize || u64(m[56:]) != h.Sum64() {
		return pageMeta{}, false
	}
	return pageMeta{root: u64(m[16:]), freelist: u64(m[32:]), pages: u64(m[40:]), txid: u64(m[48:])}, true
}

// checkPages verifies the structure of a file. A crash can leave one meta page corrupt, in which
// case the other one is used.
func checkPages(b []byte) error {
	m, ok := readMeta(b, 0)
	if other, ok1 := readMeta(b, 1); ok1 && (!ok || other.txid > m.txid) {
		m, ok = other, true
	}
	if !ok {
		return fmt.Errorf("both of its meta pages are corrupt")
	}
	if m.pages < 2 || m.pages > uint64(len(b)/pageSize) {
		return fmt.Errorf("its header counts %d pages, but the file holds %d", m.pages, len(b)/pageSize)
	}
	c := &pageCheck{b: b, pages: m.pages, used: map[uint64]bool{0: true, 1: true}}
	if err := c.checkTree(m.root, nil, nil, 0); err != nil {
		return err
	}
	return c.checkFreelist(m.freelist)
}

// pageCheck walks the pages of a file.
type pageCheck struct {
	b     []byte
	pages uint64
	used  map[uint64]bool
}

// usePage returns a page, including its overflow pages, and marks it as used. It fails if the page is
// referenced twice.
func (c *pageCheck) usePage(id uint64) ([]byte, error) {
	if id < 2 || id >= c.pages {
		return nil, fmt.Errorf("page %d is out of range", id)
	}
	p := c.b[id*pageSize:]
	if got := binary.LittleEndian.Uint64(p); got != id {
		return nil, fmt.Errorf("page %d has ID %d in its header", id, got)
	}
	end := id + 1 + uint64(binary.LittleEndian.Uint32(p[12:]))
	if end > c.pages {
		return nil, fmt.Errorf("page %d reaches up to page %d of %d", id, end, c.pages)
	}
	for i := id; i < end; i++ {
		if c.used[i] {
			return nil, fmt.Errorf("page %d is in use twice", i)
		}
		c.used[i] = true
	}
	return p[:(end-id)*pageSize], nil
}

// maxDepth exceeds the depth of any valid tree.
const maxDepth = 64

// checkTree checks the subtree rooted at a page. Its keys must be in [low, high), where a nil bound is
// unlimited.
func (c *pageCheck) checkTree(id uint64, low, high []byte, depth int) error {
	if depth > maxDepth {
		return fmt.Errorf("page %d is more than %d levels deep", id, maxDepth)
	}
	p, err := c.usePage(id)
	if err != nil {
		return err
	}
	if err := c.checkPage(p, low, high, depth); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

// checkPage checks a branch or leaf page, which may be inlined in a value.
func (c *pageCheck) checkPage(p, low, high []byte, depth int) error {
	if len(p) < pageHeader {
		return fmt.Errorf("it has %d bytes", len(p))
	}
	u32, u64 := binary.LittleEndian.Uint32, binary.LittleEndian.Uint64
	flags, count := binary.LittleEndian.Uint16(p[8:]), int(binary.LittleEndian.Uint16(p[10:]))
	if flags != branchPage && flags != leafPage {
		return fmt.Errorf("its kind is %#x", flags)
	}
	if pageHeader+count*elemSize > len(p) {
		return fmt.Errorf("its %d elements do not fit", count)
	}
	if flags == branchPage && count == 0 {
		return fmt.Errorf("it is a branch page without children")
	}
	// span returns n bytes of the page, starting pos bytes after the element at offset at.
	span := func(at int, pos uint64, n uint64) ([]byte, error) {
		from := uint64(at) + pos
		if from+n > uint64(len(p)) || from < uint64(pageHeader+count*elemSize) {
			return nil, fmt.Errorf("an element spans bytes %d to %d of %d", from, from+n, len(p))
		}
		return p[from : from+n], nil
	}
	keys := make([][]byte, count)
	for i := range count {
		at := pageHeader + i*elemSize
		pos, size := u32(p[at:]), u32(p[at+4:])
		if flags == leafPage {
			pos, size = u32(p[at+4:]), u32(p[at+8:])
		}
		var err error
		if keys[i], err = span(at, uint64(pos), uint64(size)); err != nil {
			return err
		}
		if i > 0 && bytes.Compare(keys[i-1], keys[i]) >= 0 {
			return fmt.Errorf("its keys are out of order")
		}
	}
	if count > 0 && (low != nil && bytes.Compare(keys[0], low) < 0 || high != nil && bytes.Compare(keys[count-1], high) >= 0) {
		return fmt.Errorf("its keys belong to another page")
	}
	for i := range count {
		at := pageHeader + i*elemSize
		if flags == branchPage {
			next := high
			if i+1 < count {
				next = keys[i+1]
			}
			if err := c.checkTree(u64(p[at+8:]), keys[i], next, depth+1); err != nil {
				return err
			}
			continue
		}
		v, err := span(at, uint64(u32(p[at+4:]))+uint64(len(keys[i])), uint64(u32(p[at+12:])))
		if err != nil {
			return err
		}
		switch kind := u32(p[at:]); kind {
		case 0:
		case bucketElem:
			if err := c.checkBucket(v, depth); err != nil {
				return fmt.Errorf("bucket %q: %w", keys[i], err)
			}
		default:
			return fmt.Errorf("an element is of kind %#x", kind)
		}
	}
	return nil
}

// checkBucket checks a bucket, which is either a separate tree or an inline page after the bucket
// header.
func (c *pageCheck) checkBucket(v []byte, depth int) error {
	if len(v) < bucketHeader {
		return fmt.Errorf("its header has %d bytes", len(v))
	}
	if root := binary.LittleEndian.Uint64(v); root != 0 {
		return c.checkTree(root, nil, nil, depth+1)
	}
	if p := v[bucketHeader:]; len(p) >= pageHeader && binary.LittleEndian.Uint16(p[8:]) != leafPage {
		return fmt.Errorf("its inline page is not a leaf")
	}
	return c.checkPage(v[bucketHeader:], nil, nil, depth+1)
}

// checkFreelist checks that every page is either in use or free.
func (c *pageCheck) checkFreelist(id uint64) error {
	if id == noFreelist {
		return fmt.Errorf("it has no list of free pages")
	}
	p, err := c.usePage(id)
	if err != nil {
		return err
	}
	if flags := binary.LittleEndian.Uint16(p[8:]); flags != freelistPage {
		return fmt.Errorf("page %d is not a list of free pages: its kind is %#x", id, flags)
	}
	count, ids := uint64(binary.LittleEndian.Uint16(p[10:])), p[pageHeader:]
	if count == 0xFFFF {
		count, ids = binary.LittleEndian.Uint64(ids), ids[8:]
	}
	if count > uint64(len(ids)/8) {
		return fmt.Errorf("page %d is too small for its list of %d free pages", id, count)
	}
	for i := range count {
		free := binary.LittleEndian.Uint64(ids[i*8:])
		if free >= c.pages || c.used[free] {
			return fmt.Errorf("page %d cannot be free", free)
		}
		c.used[free] = true
	}
	if len(c.used) != int(c.pages) {
		return fmt.Errorf("%d of its %d pages are neither in use nor free", int(c.pages)-len(c.used), c.pages)
	}
	return nil
}
