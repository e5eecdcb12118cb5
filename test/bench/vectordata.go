package main

import (
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"slices"

	"nodedb.internal/services/sql/distance"
)

// The vector benchmarks use the images of Fashion-MNIST (Xiao, Rasul and Vollgraf, 2017). A random
// projection, which roughly keeps distances, reduces their 784 pixels to 128 dimensions.
const (
	fashionDir  = "/usr/share/datasets/fashion-mnist/"
	imageSide   = 28
	imagePixels = imageSide * imageSide
	vectorDims  = 128
	// neighbors is the number of rows that a search returns.
	neighbors = 10
)

// vectorData holds the rows of a table and queries for it, as records of little-endian floats.
type vectorData struct {
	rows, queries *distance.Table
	size          int
	// nearest has the IDs of the true nearest rows for each query.
	nearest [][]uint32
}

func readImages(name string) ([]byte, error) {
	f, err := os.Open(fashionDir + name + "-images-idx3-ubyte.gz")
	if os.IsNotExist(err) {
		return nil, skipped("Fashion-MNIST is missing (Debian: dataset-fashion-mnist)")
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	const headerBytes = 16
	data, err := io.ReadAll(z)
	if err != nil || len(data) < headerBytes+imagePixels {
		return nil, fmt.Errorf("read %s: %w", f.Name(), cmp.Or(err, io.ErrUnexpectedEOF))
	}
	return data[headerBytes:], nil
}

// newVectorData takes the rows from the 60,000 training images and the queries from the test images.
func newVectorData(rows, queries int) (*vectorData, error) {
	train, err := readImages("train")
	if err != nil {
		return nil, err
	}
	test, err := readImages("t10k")
	if err != nil {
		return nil, err
	}
	d := &vectorData{rows: projectImages(train, rows), queries: projectImages(test, queries), size: rows}
	ids, far := sequence(rows), make([]float32, rows)
	for q := range uint32(queries) {
		const step = 64
		for start := 0; start < rows; start += step {
			d.rows.CompareFloat32(distance.SquaredDifference, d.queries.Record(q), ids[start:min(start+step, rows)], far[start:])
		}
		var best []uint32
		for id := range ids {
			if len(best) < neighbors || far[id] < far[best[neighbors-1]] {
				best = append(best[:min(len(best), neighbors-1)], uint32(id))
				slices.SortFunc(best, func(a, b uint32) int { return cmp.Compare(far[a], far[b]) })
			}
		}
		d.nearest = append(d.nearest, best)
	}
	return d, nil
}

func sequence(n int) []uint32 {
	s := make([]uint32, n)
	for i := range s {
		s[i] = uint32(i)
	}
	return s
}

// projectImages returns n vectors. If there are fewer images, it uses them again, each time shifted
// by other numbers of pixels.
func projectImages(images []byte, n int) *distance.Table {
	rng, axes := rand.New(rand.NewPCG(1, 1)), distance.NewTable(4*imagePixels)
	for axis := range uint32(vectorDims) {
		axes.Grow()
		for p := range imagePixels {
			distance.PutFloat32(axes.Record(axis)[4*p:], float32(rng.NormFloat64()/math.Sqrt(vectorDims)))
		}
	}
	shifts := [...]int{0, 1, -1, 2, -2, 3, -3, 4, -4}
	out, all, pixels, xs := distance.NewTable(4*vectorDims), sequence(vectorDims), make([]byte, 4*imagePixels), make([]float32, vectorDims)
	for i, count := 0, len(images)/imagePixels; i < n; i++ {
		image, round := images[i%count*imagePixels:], i/count
		shift := shifts[round%5] + imageSide*shifts[round/5%len(shifts)]
		for p := range imagePixels {
			distance.PutFloat32(pixels[4*p:], float32(image[(p+shift+imagePixels)%imagePixels]))
		}
		axes.CompareFloat32(distance.Product, pixels, all, xs)
		out.Grow()
		for d, x := range xs {
			distance.PutFloat32(out.Record(uint32(i))[4*d:], x)
		}
	}
	return out
}

// appendBinaryVector appends a record in the binary format of the type vector.
func appendBinaryVector(dst, record []byte) []byte {
	dst = append(binary.BigEndian.AppendUint16(dst, vectorDims), 0, 0)
	for d := range vectorDims {
		dst = binary.BigEndian.AppendUint32(dst, binary.LittleEndian.Uint32(record[4*d:]))
	}
	return dst
}

// copyData returns the rows from start up to end in the binary format of COPY, each as an ID, a
// category from 0 to 99 and a vector.
func (d *vectorData) copyData(start, end int) []byte {
	be := binary.BigEndian
	data := []byte("PGCOPY\n\xff\r\n\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00")
	for id := uint32(start); id < uint32(end); id++ {
		data = be.AppendUint16(data, 3)
		data = be.AppendUint32(be.AppendUint32(data, 4), id)
		data = be.AppendUint32(be.AppendUint32(data, 4), id%100)
		data = appendBinaryVector(be.AppendUint32(data, 4+4*vectorDims), d.rows.Record(id))
	}
	return append(data, 0xff, 0xff)
}
