package change

import "github.com/cespare/xxhash/v2"

// HashKey returns the Body.Hash of a row with the given encoded partition key.
func HashKey(partitionKey []byte) uint32 { return uint32(xxhash.Sum64(partitionKey)) }
