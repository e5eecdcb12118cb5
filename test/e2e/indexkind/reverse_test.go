package indexkind

import (
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/schema/catalog"
	"nodedb.internal/services/schema/index/kind"
	"nodedb.internal/services/schema/plan"
	"nodedb.internal/services/sql/value"
)

// reverse is an index kind that stores each text reversed, after a prefix from its mark option. It
// supports only equality on all columns, not ranges or ordering.
type reverse struct{}

var _ kind.Ranged = reverse{}

func (reverse) Names() []string { return []string{"reverse"} }

func (reverse) Catalog() string {
	return `@ pg_am oid amname amhandler amtype
9001	reverse	0	i
@ pg_opclass oid opcmethod opcname opcnamespace opcowner opcfamily opcintype opcdefault opckeytype
9002	9001	mirror_ops	11	10	0	25	t	0
`
}

func (reverse) Define(x *catalog.Index) error {
	for name := range x.Options {
		if name != "mark" {
			return dberr.New(dberr.InvalidParameterValue, "unrecognized parameter \"%s\"", name)
		}
	}
	for _, p := range x.Parts {
		if p.Type.Kind != value.Text || p.Class != "" && p.Class != "mirror_ops" {
			return dberr.New(dberr.UndefinedObject, "a reverse index is of text")
		}
	}
	return nil
}

func (reverse) Match(x *catalog.Index, q *kind.Query) (kind.Access, bool) {
	for _, c := range q.Conds {
		if !c.Equal {
			return kind.Access{}, false
		}
	}
	return kind.Access{Equal: len(x.Parts)}, q.Order == nil
}

func (reverse) Span(x *catalog.Index, r *kind.Range) (s plan.Span, none bool) {
	s.Lower = mirrored(nil, x, r.Equal)
	return plan.Span{Lower: s.Lower, Upper: value.PrefixEnd(s.Lower)}, false
}

func (reverse) Entry(dst []byte, x *catalog.Index, r *kind.Row) (key, val []byte) {
	return r.AppendPlace(mirrored(dst, x, r.Parts)), r.Key
}

func mirrored(dst []byte, x *catalog.Index, vals []value.Value) []byte {
	dst = append(dst, x.Options["mark"]...)
	for _, v := range vals {
		if !v.IsNull() {
			b := []byte(v.Str())
			slices.Reverse(b)
			v = value.NewText(string(b))
		}
		dst = value.AppendKey(dst, v, false, false)
	}
	return dst
}
