package sqldiff

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Explanations lists the findings of a lockstep run that have a known reason.
//
// In its text form, each paragraph gives a reason and then, on indented lines, a kind of
// finding and the indexes of the statements that the reason applies to:
//
//	Each server assigns its own OIDs.
//		rows: 0 17820 17873?
//
// A question mark means that the answers are sometimes equal by chance. Lines that begin
// with # are comments.
type Explanations map[explained]*explanation

type explained struct {
	index int
	kind  FindingKind
}

type explanation struct {
	line           int
	optional, used bool
}

// ParseExplanations reads the text form of Explanations.
func ParseExplanations(text string) (Explanations, error) {
	all := Explanations{}
	hasReason := false
	for i, line := range strings.Split(text, "\n") {
		switch {
		case strings.HasPrefix(line, "#"):
		case !strings.HasPrefix(line, "\t"):
			hasReason = line != ""
		case !hasReason:
			return nil, fmt.Errorf("line %d: the statements have no reason above them", i+1)
		default:
			if err := all.addLine(i+1, line); err != nil {
				return nil, fmt.Errorf("line %d: %w", i+1, err)
			}
		}
	}
	return all, nil
}

func (e Explanations) addLine(number int, line string) error {
	name, indexes, _ := strings.Cut(strings.TrimSpace(line), ":")
	kind := FindingKind(name)
	if !slices.Contains([]FindingKind{Refused, Accepted, OtherRows, OtherMetadata}, kind) {
		return fmt.Errorf("%q is not a kind of finding that can be explained", name)
	}
	for word := range strings.FieldsSeq(indexes) {
		word, optional := strings.CutSuffix(word, "?")
		index, err := strconv.Atoi(word)
		if err != nil {
			return fmt.Errorf("%q is not the index of a statement", word)
		}
		if e.has(index, kind) {
			return fmt.Errorf("statement %d is explained twice", index)
		}
		e[explained{index, kind}] = &explanation{line: number, optional: optional}
	}
	return nil
}

func (e Explanations) has(index int, kind FindingKind) bool { return e[explained{index, kind}] != nil }

// markUsed reports whether a finding is explained, and notes that the explanation was needed.
func (e Explanations) markUsed(index int, kind FindingKind) bool {
	x := e[explained{index, kind}]
	if x != nil {
		x.used = true
	}
	return x != nil
}

// Unused describes the explanations that no finding needed.
func (e Explanations) Unused() []string {
	var out []string
	for key, x := range e {
		if !x.used && !x.optional {
			out = append(out, fmt.Sprintf("line %d: statement %d no longer differs (%s)", x.line, key.index, key.kind))
		}
	}
	slices.Sort(out)
	return out
}
