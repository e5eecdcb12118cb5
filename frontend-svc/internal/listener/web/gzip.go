package web

import (
	"compress/gzip"
	"net/http"
	"strconv"
	"strings"
	"sync"
)

// compressFrom is the minimum length of a response that is worth compressing.
const compressFrom = 2 << 10

var compressors = sync.Pool{New: func() any {
	z, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // cannot fail with a valid level
	return z
}}

func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(r.Header.Get("Accept-Encoding"), ",") {
		name, weight, _ := strings.Cut(coding, ";")
		if strings.EqualFold(strings.TrimSpace(name), "gzip") {
			q, err := strconv.ParseFloat(strings.TrimPrefix(strings.TrimSpace(weight), "q="), 64)
			return err != nil || q > 0
		}
	}
	return false
}

// newGzipWriter returns a writer that compresses the response, and a function that finishes it.
func (c *call) newGzipWriter() (z *gzip.Writer, done func()) {
	c.header.Set("Content-Encoding", "gzip")
	c.header.Set("Vary", "Accept-Encoding")
	z = compressors.Get().(*gzip.Writer)
	z.Reset(c.w)
	return z, func() {
		z.Close()
		compressors.Put(z)
	}
}
