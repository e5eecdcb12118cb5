package json

import (
	"crypto/sha256"
	"encoding/hex"

	"nodedb.internal/services/sql/expr/fn"
	"nodedb.internal/services/sql/value"
)

// FromNode converts a JSON value to type to, in the way that jsonb_to_record converts a field.
func FromNode(n value.Node, to value.Type, env *value.Env) (value.Value, error) {
	if !n.Exists() {
		return null, nil
	}
	return jsonTo(&fn.Ctx{Env: env}, newJSONDoc(n.Value()), to)
}

// ETag returns a hash of a row's contents. It does not depend on session settings or on trailing
// NULLs.
func ETag(row []value.Value) value.Value {
	ids := make([]uint32, len(row))
	for i := range ids {
		ids[i] = uint32(i + 1)
	}
	sum := sha256.Sum256(value.AppendTuple(make([]byte, 0, 256), ids, row))
	return value.NewText(hex.EncodeToString(sum[:12]))
}

func rowETag(record value.Value) value.Value {
	row := make([]value.Value, value.RecordLen(record))
	for i := range row {
		row[i] = value.RecordField(record, i)
	}
	return ETag(row)
}

// jsonbMergePatch applies a JSON merge patch (RFC 7396).
func jsonbMergePatch(target, patch value.Value) (value.Value, error) {
	var b value.JSONBuilder
	applyMergePatch(&b, value.JSONRoot(target), value.JSONRoot(patch))
	return b.Done()
}

func applyMergePatch(b *value.JSONBuilder, target, patch value.Node) {
	if patch.Kind() != value.NodeObject {
		b.Node(patch)
		return
	}
	if target.Kind() != value.NodeObject {
		target = value.EmptyJSONObject()
	}
	b.BeginObject()
	for i := range target.Len() {
		if !patch.Field(target.Key(i)).Exists() {
			b.Key(target.Key(i))
			b.Node(target.Val(i))
		}
	}
	for i := range patch.Len() {
		if patch.Val(i).Kind() != value.NodeNull {
			b.Key(patch.Key(i))
			applyMergePatch(b, target.Field(patch.Key(i)), patch.Val(i))
		}
	}
	b.End()
}
