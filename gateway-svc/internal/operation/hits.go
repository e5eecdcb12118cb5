package operation

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/sql/value"
)

// maxHitBytes limits the total size of the documents that a search returns.
const maxHitBytes = 16 << 20

var (
	float8     = value.Of(value.Float8)
	hitTypes   = append(slices.Clone(types), float8, float8)
	hitColumns = append(slices.Clone(columns), rpcclient.Column{Name: "score", Type: float8}, rpcclient.Column{Name: "distance", Type: float8})
)

// addHits converts the rows of a search to documents. It skips the rows that only fill up the limit,
// which have neither a distance nor a matching word.
func (a *Response) addHits(b *value.Batch) error {
	var row []value.Value
	keyEnv := &value.Env{ExtraFloatDigits: 1, Types: a.env.Types}
	for i := range b.N {
		row = b.Row(row[:0], i)
		score, distance := row[len(row)-2], row[len(row)-1]
		if distance.IsNull() && score.Float() == 0 {
			continue
		}
		doc, err := a.encodeDocument(row)
		if err != nil {
			return err
		}
		if a.bytes += len(doc); a.bytes > maxHitBytes {
			return dberr.New(dberr.ProgramLimitExceeded, "the results of the search exceed the limit of %d bytes", maxHitBytes).
				WithHint("Lower the limit, or name fewer fields.")
		}
		a.rows = append(a.rows, [6]value.Value{textArray(a.keyOf(row, keyEnv)), value.NewText(""), value.NewText(string(doc)), {}, score, distance})
	}
	return nil
}
