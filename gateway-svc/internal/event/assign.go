package event

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
)

// rankOf returns the number of gateways that take precedence over node for a task. It uses rendezvous
// hashing, so a gateway that joins or leaves changes the assignment only of its own tasks.
func rankOf(node string, gateways []string, key Key) (rank int) {
	own := assignmentWeight(node, key)
	for _, other := range gateways {
		if assignmentWeight(other, key) > own {
			rank++
		}
	}
	return rank
}

// assignmentWeight must be the same in all processes and releases.
func assignmentWeight(node string, key Key) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s\x00%d\x00%s", key.Kind, key.ID, node))
	return binary.BigEndian.Uint64(sum[:])
}
