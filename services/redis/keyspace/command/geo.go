package command

import (
	"bytes"
	"cmp"
	"math"
	"strconv"
	"strings"

	"nodedb.internal/services/redis/keyspace"
	"nodedb.internal/services/redis/keyspace/object"
)

func init() {
	registerCommands("geo", []Spec{
		{Name: "geoadd", Arity: -5, Does: Grows | Signals, Keys: oneKey, Run: geoadd, Summary: "Adds locations to a geospatial index."},
		{Name: "geopos", Arity: -2, Does: Reads, Keys: oneKey, Run: geopos, Summary: "Returns longitude and latitude of locations."},
		{Name: "geodist", Arity: -4, Does: Reads, Keys: oneKey, Run: geodist, Summary: "Returns the distance between two locations."},
		{Name: "geohash", Arity: -2, Does: Reads, Keys: oneKey, Run: geohash, Summary: "Returns the geohashes of locations."},
		{Name: "geosearch", Arity: -7, Does: Reads, Keys: oneKey, Run: geosearch, Summary: "Returns the locations within a circle or a box."},
		{Name: "geosearchstore", Arity: -8, Does: stores | Signals, Keys: twoKeys, Run: geosearch, Summary: "Stores what GEOSEARCH returns."},
		{Name: "georadius", Arity: -6, Does: stores | Signals, Keys: georadiusKeys(6), Run: georadius,
			Summary: "Returns or stores the locations within a radius of a point."},
		{Name: "georadiusbymember", Arity: -5, Does: stores | Signals, Keys: georadiusKeys(5), Run: georadius,
			Summary: "Returns or stores the locations within a radius of a member."},
		{Name: "georadius_ro", Arity: -6, Does: Reads, Keys: oneKey, Run: georadius, Summary: "Returns the locations within a radius of a point."},
		{Name: "georadiusbymember_ro", Arity: -5, Does: Reads, Keys: oneKey, Run: georadius, Summary: "Returns the locations within a radius of a member."},
	})
}

// georadiusKeys returns a KeySpec that includes the key of the last STORE or STOREDIST option. The
// options start at the given argument index.
func georadiusKeys(options int) KeySpec {
	return KeySpec{First: 1, Last: 1, Step: 1, More: func(args [][]byte) (keys [][]byte) {
		for i := options; i+1 < len(args); i++ {
			if Is(args[i], "store") || Is(args[i], "storedist") {
				i++
				keys = args[i : i+1]
			}
		}
		return keys
	}}
}

// parsePoint parses arguments i and i+1 as longitude and latitude.
func (c *Call) parsePoint(i int) (p geoPoint, ok bool) {
	if p.lon, ok = c.parseFloatArg(i); ok {
		p.lat, ok = c.parseFloatArg(i + 1)
	}
	if ok && (math.Abs(p.lon) > maxLon || math.Abs(p.lat) > maxLat) {
		pair := strconv.FormatFloat(p.lon, 'f', 6, 64) + "," + strconv.FormatFloat(p.lat, 'f', 6, 64)
		c.Error("ERR invalid longitude,latitude pair " + strings.NewReplacer("+Inf", "inf", "Inf", "inf").Replace(pair))
		return p, false
	}
	return p, ok
}

// parseDistanceUnit parses argument i as a distance unit and returns its length in metres.
func (c *Call) parseDistanceUnit(i int) (float64, bool) {
	switch unit := c.Args[i]; {
	case Is(unit, "m"):
		return 1, true
	case Is(unit, "km"):
		return 1000, true
	case Is(unit, "ft"):
		return 0.3048, true
	case Is(unit, "mi"):
		return 1609.34, true
	}
	c.Error("ERR unsupported unit provided. please use M, KM, FT, MI")
	return 0, false
}

func (c *Call) replyDistance(d float64) {
	var buf [32]byte
	c.Bulk(strconv.AppendFloat(buf[:0], d, 'f', 4, 64))
}

func (c *Call) replyPoint(p geoPoint) {
	c.Array(2)
	for _, degrees := range [...]float64{p.lon, p.lat} {
		var buf [32]byte
		text := bytes.TrimSuffix(bytes.TrimRight(strconv.AppendFloat(buf[:0], degrees, 'f', 17, 64), "0"), []byte("."))
		if c.V3 {
			c.Buf = append(append(append(c.Buf, ','), text...), '\r', '\n')
		} else {
			c.Bulk(text)
		}
	}
}

func geoadd(c *Call) {
	var o zaddOptions
	first := 2
	for first < len(c.Args) && o.parseOption(c.Args[first]) {
		first++
	}
	if n := len(c.Args) - first; n == 0 || n%3 != 0 || o.nx && o.xx {
		c.Error(errSyntax)
		return
	}
	scores := make([]float64, 0, 16)
	for i := first; i < len(c.Args); i += 3 {
		p, ok := c.parsePoint(i)
		if !ok {
			return
		}
		scores = append(scores, p.score())
	}
	o.addMembers(c, scores, first+2, 3)
}

// replyPlaces writes an array with one reply for each member in the arguments.
func (c *Call) replyPlaces(place func(geoPoint), missing func()) {
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for _, member := range c.Args[2:] {
		if score, found := z.Score(member); found {
			place(geoPointOf(score))
		} else {
			missing()
		}
	}
}

func geopos(c *Call) { c.replyPlaces(c.replyPoint, c.NullArray) }

func geohash(c *Call) {
	c.replyPlaces(func(p geoPoint) {
		const digits = "0123456789bcdefghjkmnpqrstuvwxyz"
		text, bits := [11]byte{10: '0'}, p.cell(geoDepth, 90).interleavedBits() // there are no bits for an eleventh digit
		for i := range 10 {
			text[i] = digits[bits>>(2*geoDepth-5*(i+1))%32]
		}
		c.Bulk(text[:])
	}, c.Null)
}

func geodist(c *Call) {
	unit, ok := 1.0, true
	if len(c.Args) > 5 {
		c.Error(errSyntax)
		return
	}
	if len(c.Args) == 5 {
		if unit, ok = c.parseDistanceUnit(4); !ok {
			return
		}
	}
	z, ok := c.zsetOf(c.Args[1])
	if !ok {
		return
	}
	a, foundA := z.Score(c.Args[2])
	if b, foundB := z.Score(c.Args[3]); foundA && foundB {
		c.replyDistance(geoPointOf(a).distance(geoPointOf(b)) / unit)
	} else {
		c.Null()
	}
}

// geoQuery holds the parsed arguments of GEOSEARCH or GEORADIUS.
type geoQuery struct {
	geoArea
	places *object.ZSet
	unit   float64 // in metres

	fromMember, fromPoint, circle bool
	withDist, withHash, withCoord bool

	order int   // by distance: 1, -1, or 0 for none
	count int64 // 0 means no limit
	any   bool

	target    int // argument index of the destination key, or 0
	storeDist bool
}

// geoMatch is a member that lies within the search area.
type geoMatch struct {
	object.Scored
	distance float64
}

// aroundMember sets the centre to the member in argument i. A missing member is not an error if the
// key does not exist.
func (q *geoQuery) aroundMember(c *Call, i int) bool {
	score, found := q.places.Score(c.Args[i])
	if q.fromMember, q.centre = true, geoPointOf(score); !found && q.places != noZSet {
		c.Error("ERR could not decode requested zset member")
		return false
	}
	return true
}

func (q *geoQuery) aroundPoint(c *Call, i int) (ok bool) {
	q.fromPoint = true
	q.centre, ok = c.parsePoint(i)
	return ok
}

// byRadius parses the radius and its unit from arguments i and i+1.
func (q *geoQuery) byRadius(c *Call, i int) bool {
	switch radius, ok := parseFloat(c.Args[i]); {
	case !ok:
		c.Error("ERR need numeric radius")
	case radius < 0:
		c.Error("ERR radius cannot be negative")
	default:
		q.unit, ok = c.parseDistanceUnit(i + 1)
		q.circle, q.east, q.north = true, radius*q.unit, radius*q.unit
		return ok
	}
	return false
}

// byBox parses the width, height and unit from arguments i to i+2.
func (q *geoQuery) byBox(c *Call, i int) bool {
	width, isWidth := parseFloat(c.Args[i])
	switch height, ok := parseFloat(c.Args[i+1]); {
	case !isWidth:
		c.Error("ERR need numeric width")
	case !ok:
		c.Error("ERR need numeric height")
	case width < 0 || height < 0:
		c.Error("ERR height or width cannot be negative")
	default:
		q.unit, ok = c.parseDistanceUnit(i + 2)
		q.box, q.east, q.north = true, width*q.unit/2, height*q.unit/2
		return ok
	}
	return false
}

// parseOption parses an option common to all geo searches at argument i, and returns the number of
// arguments consumed.
func (q *geoQuery) parseOption(c *Call, i int) (n int, ok bool) {
	switch word := c.Args[i]; {
	case Is(word, "withdist"):
		q.withDist = true
	case Is(word, "withhash"):
		q.withHash = true
	case Is(word, "withcoord"):
		q.withCoord = true
	case Is(word, "any"):
		q.any = true
	case Is(word, "asc"):
		q.order = 1
	case Is(word, "desc"):
		q.order = -1
	case Is(word, "count") && i+1 < len(c.Args):
		if q.count, ok = c.parseIntArg(i + 1); ok && q.count <= 0 {
			c.Error("ERR COUNT must be > 0")
			return 0, false
		}
		return 2, ok
	default:
		c.Error(errSyntax)
		return 0, false
	}
	return 1, true
}

func georadius(c *Call) {
	var q geoQuery
	var ok bool
	if q.places, ok = c.zsetOf(c.Args[1]); !ok {
		return
	}
	i := -c.spec.Arity
	if !strings.HasPrefix(c.spec.Name, "georadiusbymember") {
		ok = q.aroundPoint(c, 2) && q.byRadius(c, 4)
	} else if q.fromMember, q.circle = true, true; q.places != noZSet {
		ok = q.aroundMember(c, 2) && q.byRadius(c, 3)
	}
	for n := 0; ok && i < len(c.Args); i += n {
		if word := c.Args[i]; c.spec.Does&Grows != 0 && i+1 < len(c.Args) && (Is(word, "store") || Is(word, "storedist")) {
			n, q.target, q.storeDist = 2, i+1, Is(word, "storedist")
		} else {
			n, ok = q.parseOption(c, i)
		}
	}
	if ok && q.validateOptions(c, "STORE option in GEORADIUS") {
		q.searchAndReply(c, "georadiusstore")
	}
}

func geosearch(c *Call) {
	var q geoQuery
	var ok bool
	if c.spec.Does&Grows != 0 {
		q.target = 1
	}
	q.places, ok = c.zsetOf(c.Args[q.target+1])
	for i, n := q.target+2, 0; ok && i < len(c.Args); i += n {
		switch word, left := c.Args[i], len(c.Args)-i-1; {
		case q.target > 0 && Is(word, "storedist"):
			n, q.storeDist = 1, true
		case left >= 1 && !q.fromPoint && Is(word, "frommember"):
			n, ok = 2, q.aroundMember(c, i+1)
		case left >= 2 && !q.fromMember && Is(word, "fromlonlat"):
			n, ok = 3, q.aroundPoint(c, i+1)
		case left >= 2 && !q.box && Is(word, "byradius"):
			n, ok = 3, q.byRadius(c, i+1)
		case left >= 3 && !q.circle && Is(word, "bybox"):
			n, ok = 4, q.byBox(c, i+1)
		default:
			n, ok = q.parseOption(c, i)
		}
	}
	if ok && q.validateOptions(c, "GEOSEARCHSTORE") {
		q.searchAndReply(c, "geosearchstore")
	}
}

// validateOptions validates the combination of options after parsing. storing is the name that error messages
// use for the store variant.
func (q *geoQuery) validateOptions(c *Call, storing string) bool {
	switch {
	case q.target > 0 && (q.withDist || q.withHash || q.withCoord):
		c.Error("ERR " + storing + " is not compatible with WITHDIST, WITHHASH and WITHCOORD options")
	case !q.fromMember && !q.fromPoint:
		c.Error("ERR exactly one of FROMMEMBER or FROMLONLAT can be specified for " + string(c.Args[0]))
	case !q.circle && !q.box:
		c.Error("ERR exactly one of BYRADIUS and BYBOX can be specified for " + string(c.Args[0]))
	case q.any && q.count == 0:
		c.Error("ERR the ANY argument requires COUNT argument")
	default:
		return true
	}
	return false
}

// search returns the places within the area, with distances in the query's unit.
func (q *geoQuery) search(c *Call) (found []geoMatch) {
	rank := func(score float64) int {
		return q.places.Search(func(s object.Scored) bool { return s.Score >= score })
	}
	for _, cell := range q.cellsToSearch() {
		from, to := cell.scoreRange()
		for s := range q.places.Range(rank(from), rank(to), false) {
			if !c.spendSteps(32) {
				return nil
			}
			if distance, within := q.containsPoint(geoPointOf(s.Score)); within {
				if found = append(found, geoMatch{s, distance / q.unit}); q.any && int64(len(found)) == q.count {
					return found
				}
			}
		}
	}
	return found
}

func (q *geoQuery) searchAndReply(c *Call, event string) {
	found := q.search(c)
	if q.order == 0 && q.count > 0 && !q.any {
		q.order = 1
	}
	if q.order != 0 {
		sortPaced(c, found, func(geoMatch) int { return 0 }, func(a, b geoMatch) int { return q.order * cmp.Compare(a.distance, b.distance) })
	}
	if found = found[:atMost(len(found), q.count)]; q.target == 0 {
		c.Array(len(found))
		for _, m := range found {
			q.writeMatch(c, m)
		}
		return
	}
	result := new(object.ZSet)
	for _, m := range found {
		if !c.spendOnElement(len(m.Member)) {
			return
		}
		if q.storeDist {
			m.Score = m.distance
		}
		result.Set(m.Bytes(), m.Score)
	}
	c.storeMembers(c.Args[q.target], result, keyspace.ZSetEvents, event)
}

func (q *geoQuery) writeMatch(c *Call, m geoMatch) {
	n := 1
	for _, with := range [...]bool{q.withDist, q.withHash, q.withCoord} {
		if with {
			n++
		}
	}
	if n > 1 {
		c.Array(n)
	}
	if c.String(m.Member); q.withDist {
		c.replyDistance(m.distance)
	}
	if q.withHash {
		c.Int(int64(m.Score))
	}
	if q.withCoord {
		c.replyPoint(geoPointOf(m.Score))
	}
}
