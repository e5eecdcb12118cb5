package hnsw

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// A saved graph consists of a header, the center if the records are quantized, and the nodes in the
// order of their numbers. All numbers are little-endian. A node starts with a byte for its state, in
// which dead means that it has been removed. A node that is not free continues with its record. A
// linked or dead one also has a byte for its top layer, and for each layer a byte for the number of
// links, followed by the links as 32-bit numbers.

// saveFormat must change whenever the layout or the meaning of records does.
const saveFormat = 1

type header struct {
	Format, Dims, M    uint32
	Metric             metric
	Linking, Quantized bool
	Nodes              uint32
}

var errCorrupt = errors.New("the saved graph is inconsistent")

func (g *graph) header() header {
	return header{saveFormat, uint32(g.dims), uint32(g.m), g.metric, g.linking, g.enc.center != nil, uint32(len(g.states))}
}

// Save writes the graph.
func (g *graph) Save(w io.Writer) error {
	if err := binary.Write(w, binary.LittleEndian, g.header()); err != nil {
		return err
	}
	if err := binary.Write(w, binary.LittleEndian, g.enc.center); err != nil {
		return err
	}
	states := slices.Clone(g.states)
	for _, node := range g.removed {
		states[node] = dead
	}
	var buf []byte
	for node, s := range states {
		buf = g.appendNode(buf[:0], uint32(node), s)
		if _, err := w.Write(buf); err != nil {
			return err
		}
	}
	return nil
}

func (g *graph) appendNode(dst []byte, node uint32, s state) []byte {
	if dst = append(dst, byte(s)); s == free {
		return dst
	}
	if dst = append(dst, g.enc.records.Record(node)...); s == pending {
		return dst
	}
	dst = append(dst, byte(g.topLayer(node)))
	for layer := range g.topLayer(node) + 1 {
		links := g.links(node, layer).nodes()
		dst = append(dst, byte(len(links)))
		for _, n := range links {
			dst = binary.LittleEndian.AppendUint32(dst, n)
		}
	}
	return dst
}

// load reads a saved graph into g, which is empty.
func (g *graph) load(r io.Reader) error {
	var h header
	if err := binary.Read(r, binary.LittleEndian, &h); err != nil {
		return err
	}
	if h.Format != saveFormat {
		return fmt.Errorf("the saved graph has format %d, not %d", h.Format, saveFormat)
	}
	if h.Dims != uint32(g.dims) || h.M != uint32(g.m) || h.Metric != g.metric || h.Quantized != (h.Linking && g.quantize) || !h.Linking && h.Nodes >= exactRows {
		return errors.New("the saved graph does not fit the definition of its index")
	}
	if g.linking = h.Linking; h.Quantized {
		g.enc = newEncoding(&g.config, make([]float32, g.dims))
		if err := binary.Read(r, binary.LittleEndian, g.enc.center); err != nil {
			return err
		}
	}
	buf := make([]byte, 4*g.maxLinks(0))
	for node := range h.Nodes {
		if err := g.readNode(r, node, buf); err != nil {
			return fmt.Errorf("read node %d: %w", node, err)
		}
	}
	if slices.Contains(g.states, linked) {
		g.chooseEntry()
	}
	g.updateCounters()
	return g.checkLinks()
}

func (g *graph) readNode(r io.Reader, node uint32, buf []byte) error {
	s, err := readSmallNumber(r, buf, int(dead))
	if err != nil {
		return err
	}
	g.states = append(g.states, min(state(s), linked))
	g.enc.records.Grow()
	g.growLinks()
	if state(s) == free {
		g.free = append(g.free, node)
		return nil
	}
	if _, err := io.ReadFull(r, g.enc.records.Record(node)); err != nil {
		return err
	}
	switch {
	case state(s) == pending:
		g.pending = append(g.pending, node)
		return nil
	case !g.linking:
		return errCorrupt
	case state(s) == dead:
		g.removed = append(g.removed, node)
	}
	return g.readLinks(r, node, buf)
}

func (g *graph) readLinks(r io.Reader, node uint32, buf []byte) error {
	top, err := readSmallNumber(r, buf, maxLayers-1)
	if err != nil {
		return err
	}
	if top > 0 {
		g.upper[node] = make([]uint32, top*(1+g.m))
	}
	for layer := range top + 1 {
		n, err := readSmallNumber(r, buf, g.maxLinks(layer))
		if err == nil {
			_, err = io.ReadFull(r, buf[:4*n])
		}
		if err != nil {
			return err
		}
		list := g.links(node, layer)
		list[0] = uint32(n)
		for i := range n {
			list[1+i] = binary.LittleEndian.Uint32(buf[4*i:])
		}
	}
	return nil
}

// readSmallNumber reads one byte, which must not exceed limit.
func readSmallNumber(r io.Reader, buf []byte, limit int) (int, error) {
	if _, err := io.ReadFull(r, buf[:1]); err != nil {
		return 0, err
	}
	if int(buf[0]) > limit {
		return 0, errCorrupt
	}
	return int(buf[0]), nil
}

// checkLinks verifies that every link of a linked node leads to a node in the graph that is on the
// link's layer.
func (g *graph) checkLinks() error {
	for node, s := range g.states {
		if s != linked {
			continue
		}
		for layer := range g.topLayer(uint32(node)) + 1 {
			for _, n := range g.links(uint32(node), layer).nodes() {
				if int(n) >= len(g.states) || g.states[n] < linked || layer > 0 && g.topLayer(n) < layer {
					return fmt.Errorf("link from node %d to node %d on layer %d: %w", node, n, layer, errCorrupt)
				}
			}
		}
	}
	return nil
}
