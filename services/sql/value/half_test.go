package value

import (
	"math"
	"testing"
)

func TestEveryHalfIsTheNearestToTheNumbersAroundIt(t *testing.T) {
	if one, largest := halfFromBits(0x3c00), halfFromBits(halfInfinity-1); one != 1 || largest != 65504 {
		t.Fatalf("1 and 65504 read as %v and %v", one, largest)
	}
	for h := range uint16(halfInfinity - 1) {
		x, next := halfFromBits(h), halfFromBits(h+1)
		middle := (x + next) / 2
		for number, want := range map[float32]uint16{
			x: h, math.Nextafter32(middle, x): h, middle: h + h&1, math.Nextafter32(middle, next): h + 1, -next: h + 1 | halfSign,
		} {
			if got := halfBits(number); got != want {
				t.Fatalf("%v rounds to %#x, want %#x", number, got, want)
			}
		}
	}
}
