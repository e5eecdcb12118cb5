package shadow

// forecast estimates the memory that a shadow will need for the rows that are stored but not added yet.
// Writers can be much faster than the worker, so without it they would be admitted far beyond the limit.
//
// The estimate is the size of those row versions, times the growth per byte of the versions that the
// worker has handled recently. It is therefore near zero for deletes and for updates of other columns.
type forecast struct {
	queued int64 // the bytes of the versions that have notes
	missed int64 // the memory that the versions without notes are expected to need
	// The shadow has grown by sampleGrowth bytes for the last sampleBytes bytes of versions.
	sampleGrowth, sampleBytes int64
	charged                   int64 // its part of memory.expected
}

// A sample counts as at least minSample bytes, so that a few odd rows do not decide the estimate. It
// is halved whenever it exceeds maxSample, so that recent rows weigh most.
const minSample, maxSample = 64 << 10, 1 << 20

// growthFor returns the memory that row versions of the given size are expected to need.
func (f *forecast) growthFor(bytes int64) int64 {
	return int64(float64(bytes) * float64(f.sampleGrowth) / float64(max(f.sampleBytes, minSample)))
}

// recordHandled records that the worker has handled the notes of so many bytes of versions.
func (f *forecast) recordHandled(bytes, growth int64) {
	f.queued -= bytes
	f.sampleGrowth, f.sampleBytes = f.sampleGrowth+max(0, growth), f.sampleBytes+bytes
	for f.sampleBytes > maxSample {
		f.sampleGrowth, f.sampleBytes = f.sampleGrowth/2, f.sampleBytes/2
	}
}

// chargeForecast makes the forecast count against the memory limit. Caller holds x.mu.
func (x *index) chargeForecast() {
	f := &x.forecast
	if bytes := f.growthFor(f.queued) + f.missed; bytes != f.charged {
		x.set.memory.expected.Add(bytes - f.charged)
		f.charged = bytes
	}
}
