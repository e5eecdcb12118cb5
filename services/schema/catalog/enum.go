package catalog

import (
	"cmp"
	"math"
	"slices"

	"nodedb.internal/services/base/dberr"
	"nodedb.internal/services/sql/value"
)

// Label is a value of an enum.
type Label struct {
	ID   ID     `json:"id"` // newer labels have greater IDs
	Text string `json:"text"`
	// Place is the value that rows and keys store for the label, and never changes. Places ascend in
	// label order and are far apart, so that labels can be added between them.
	Place uint32  `json:"place"`
	Order float32 `json:"order"` // pg_enum.enumsortorder
}

// MaxLabels is how many labels an enum may have.
const MaxLabels = 10_000

// NewLabels returns the labels of a new enum. Their Place values are spread evenly over the middle
// half of the uint32 range, which leaves space to add labels anywhere.
func NewLabels(texts []string) []Label {
	labels := make([]Label, len(texts))
	for i, text := range texts {
		labels[i] = Label{Text: text, Place: 1<<30 + uint32(i)*(1<<31/uint32(len(texts))), Order: float32(i + 1)}
	}
	return labels
}

// LabelIndex returns the position of a label in the enum, or -1 if there is no such label.
func (t *Type) LabelIndex(text string) int {
	return slices.IndexFunc(t.Labels, func(l Label) bool { return l.Text == text })
}

// AddLabel inserts a label before index at. It leaves the larger gap where the next label is most
// likely to be added: at the ends, and towards the older neighbor.
func (t *Type) AddLabel(at int, text string) error {
	if len(t.Labels) == 0 {
		t.Labels = NewLabels([]string{text})
		return nil
	}
	var low, high Label
	share, fromLow := uint32(512), at > 0
	switch at {
	case 0:
		high = t.Labels[0]
		low.Order = high.Order - 2
	case len(t.Labels):
		low = t.Labels[at-1]
		high = Label{Place: math.MaxUint32, Order: low.Order + 2}
	default:
		low, high = t.Labels[at-1], t.Labels[at]
		share, fromLow = 4, low.ID > high.ID
	}
	if high.Place-low.Place < 2 {
		return dberr.New(dberr.ProgramLimitExceeded, "too many labels were added at this position of enum \"%s\"", t.Name).
			WithHint("Create a type with all labels, and change the columns to it.")
	}
	step := max((high.Place-low.Place)/share, 1)
	l := Label{Text: text, Place: high.Place - step, Order: (low.Order + high.Order) / 2}
	if fromLow {
		l.Place = low.Place + step
	}
	t.Labels = slices.Insert(t.Labels, at, l)
	if l.Order == low.Order || l.Order == high.Order {
		for i := range t.Labels {
			t.Labels[i].Order = float32(i + 1)
		}
	}
	return nil
}

func (s *Snapshot) labels(ref uint32) []Label {
	if t := Types.Get(s, ID(ref).Key()); t != nil {
		return t.Labels
	}
	return nil
}

// Label returns the text of an enum's value.
func (s *Snapshot) Label(v value.Value) (string, bool) {
	ref, place := value.EnumParts(v)
	labels := s.labels(ref)
	i, ok := slices.BinarySearchFunc(labels, place, func(l Label, place uint32) int { return cmp.Compare(l.Place, place) })
	if !ok {
		return "", false
	}
	return labels[i].Text, true
}

// Labelled returns the enum value with the given text.
func (s *Snapshot) Labelled(ref uint32, text string) (value.Value, bool) {
	for _, l := range s.labels(ref) {
		if l.Text == text {
			return value.NewEnum(ref, l.Place), true
		}
	}
	return value.Value{}, false
}

// Labels returns all values of an enum, in order.
func (s *Snapshot) Labels(ref uint32) (all []value.Value) {
	for _, l := range s.labels(ref) {
		all = append(all, value.NewEnum(ref, l.Place))
	}
	return all
}
