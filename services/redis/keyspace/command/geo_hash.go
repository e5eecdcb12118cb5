package command

import (
	"math"
	"slices"
)

// A location is stored as a 52-bit score. The longitude and latitude ranges are each halved 26
// times, and the resulting bits are interleaved, longitude first (Niemeyer's geohash, limited to
// the latitudes of EPSG:3857). A cell of any depth is therefore a contiguous range of scores. The
// explicit float64 conversions around products prevent fused multiply-add, which rounds
// differently.
const (
	geoDepth    = 26
	maxLon      = 180
	maxLat      = 85.05112878
	earthRadius = 6372797.560856 // metres
	halfEquator = 20037726.37    // metres

	radian = float64(math.Pi) / 180
)

// geoPoint is a location in degrees.
type geoPoint struct{ lon, lat float64 }

// geoCell is the cell in column x and row y of a grid with 2^depth columns and 2^depth rows.
type geoCell struct {
	x, y  uint32
	depth int
}

// cell returns the cell that contains p, in a grid that covers latitudes up to ±pole.
func (p geoPoint) cell(depth int, pole float64) geoCell {
	index := func(v, limit float64) uint32 { return uint32(math.Ldexp((v+limit)/(2*limit), depth)) }
	return geoCell{index(p.lon, maxLon), index(p.lat, pole), depth}
}

func (p geoPoint) score() float64 { return float64(p.cell(geoDepth, maxLat).interleavedBits()) }

func (c geoCell) interleavedBits() (bits uint64) {
	for i := range c.depth + 1 { // one extra bit, for points on the grid's far edges
		bits |= uint64(c.y>>i&1)<<(2*i) | uint64(c.x>>i&1)<<(2*i+1)
	}
	return bits
}

// evenBits packs every second bit.
func evenBits(b uint64) uint32 {
	b &= 0x5555555555555555
	b = (b | b>>1) & 0x3333333333333333
	b = (b | b>>2) & 0x0f0f0f0f0f0f0f0f
	b = (b | b>>4) & 0x00ff00ff00ff00ff
	b = (b | b>>8) & 0x0000ffff0000ffff
	return uint32(b | b>>16)
}

// corners returns the south-west and north-east corners of the cell.
func (c geoCell) corners() (low, high geoPoint) {
	edge := func(i uint32, limit float64) float64 {
		return float64(math.Ldexp(float64(i), -c.depth)*(2*limit)) - limit
	}
	return geoPoint{edge(c.x, maxLon), edge(c.y, maxLat)}, geoPoint{edge(c.x+1, maxLon), edge(c.y+1, maxLat)}
}

// geoPointOf returns the centre of the cell that a score encodes.
func geoPointOf(score float64) geoPoint {
	bits := uint64(score)
	low, high := geoCell{evenBits(bits >> 1), evenBits(bits), geoDepth}.corners()
	return geoPoint{min(max((low.lon+high.lon)/2, -maxLon), maxLon), min(max((low.lat+high.lat)/2, -maxLat), maxLat)}
}

// neighbourAt returns a neighbouring cell. The grid wraps around.
func (c geoCell) neighbourAt(east, north int) geoCell {
	if east != 0 {
		c.x = (c.x + uint32(east)) % (1 << c.depth)
	}
	if north != 0 {
		c.y = (c.y + uint32(north)) % (1 << c.depth)
	}
	return c
}

// scoreRange returns the half-open range of scores in the cell.
func (c geoCell) scoreRange() (from, to float64) {
	shift := 2 * (geoDepth - c.depth)
	return float64(c.interleavedBits() << shift), float64((c.interleavedBits() + 1) << shift)
}

func radians(degrees float64) float64 { return float64(degrees * radian) }

// distance returns the distance in metres, by the haversine formula.
func (p geoPoint) distance(q geoPoint) float64 {
	north := radians(q.lat) - radians(p.lat)
	u, v := math.Sin(north/2), math.Sin((radians(q.lon)-radians(p.lon))/2)
	if v == 0 {
		return earthRadius * math.Abs(north)
	}
	a := float64(u*u) + float64(math.Cos(radians(p.lat))*math.Cos(radians(q.lat))*v*v)
	return 2 * earthRadius * math.Asin(math.Sqrt(min(a, 1)))
}

// geoArea is a circle or a box around a point.
type geoArea struct {
	centre geoPoint
	box    bool
	// east and north are the area's extent from the centre, in metres.
	east, north float64
}

// containsPoint reports whether p is inside the area, and returns its distance from the centre.
func (a *geoArea) containsPoint(p geoPoint) (distance float64, within bool) {
	if !a.box {
		distance = a.centre.distance(p)
		return distance, distance <= a.north
	}
	corner := geoPoint{a.centre.lon, p.lat}
	if corner.distance(a.centre) > a.north || p.distance(corner) > a.east {
		return 0, false
	}
	return a.centre.distance(p), true
}

// bounds returns the south-west and north-east corners of the area's bounding box.
func (a *geoArea) bounds() (low, high geoPoint) {
	lat := a.north / earthRadius / radian
	widest := a.centre.lat + lat // the latitude of the edge nearer to the pole, in degrees
	if a.centre.lat < 0 {
		widest = a.centre.lat - lat
	}
	lon := a.east / earthRadius / math.Cos(radians(widest)) / radian
	return geoPoint{a.centre.lon - lon, a.centre.lat - lat}, geoPoint{a.centre.lon + lon, a.centre.lat + lat}
}

// centreCell returns the cell that contains the centre, at a size where the cell and its neighbours
// cover the area.
func (a *geoArea) centreCell() geoCell {
	reach, depth := a.north, -1
	if a.box {
		reach = math.Hypot(a.east, a.north)
	}
	for ; reach < halfEquator && depth < geoDepth+2; reach *= 2 {
		depth++
	}
	for _, narrow := range [...]float64{66, 80} { // latitudes beyond which cells have half the width
		if math.Abs(a.centre.lat) > narrow {
			depth--
		}
	}
	c := a.centre.cell(min(max(depth, 1), geoDepth), maxLat)
	low, high := a.bounds()
	southWest, _ := c.neighbourAt(-1, -1).corners()
	_, northEast := c.neighbourAt(1, 1).corners()
	if c.depth > 1 && (northEast.lat < high.lat || northEast.lon < high.lon || southWest.lat > low.lat || southWest.lon > low.lon) {
		return a.centre.cell(c.depth-1, maxLat)
	}
	return c
}

// cellsToSearch returns the cells to search, in the order in which Redis returns unsorted results.
func (a *geoArea) cellsToSearch() (cells []geoCell) {
	middle := a.centreCell()
	low, high := a.bounds()
	from, to := middle.corners()
	for _, d := range [...]struct{ east, north int }{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}} {
		outside := d.north < 0 && from.lat < low.lat || d.north > 0 && to.lat > high.lat ||
			d.east < 0 && from.lon < low.lon || d.east > 0 && to.lon > high.lon
		if c := middle.neighbourAt(d.east, d.north); (!outside || middle.depth < 2) && !slices.Contains(cells, c) {
			cells = append(cells, c)
		}
	}
	return cells
}
