//go:build !amd64

package distance

import "nodedb.internal/services/sql/value"

// There is no assembly for this architecture, so the functions below are never called.
const accelerated = false

func sumBlocks(Measure, value.Value, value.Value, int, *[lanes]float64) {}
func compareInt8(*Table, *byte, []uint32, *float32)                     {}
func compareFloat32(Measure, *Table, *byte, []uint32, *float32)         {}
