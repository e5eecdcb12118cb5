package config

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// groupAnnotation is the key under which a flag records the title of its group.
const groupAnnotation = "nodedb-group"

// Group is a set of flags that help shows under one title.
type Group struct {
	Title string
	Flags *pflag.FlagSet
}

// StartGroup puts the settings that are registered after this call under a title in the
// help. Using a title again adds to its group.
func (s *Set) StartGroup(title string) { s.group = strings.ToUpper(title[:1]) + title[1:] }

// assignGroup adds the setting that was just defined to the current group.
func (s *Set) assignGroup(name string) { SetGroup(s.flags.Lookup(name), s.group) }

// SetGroup moves a flag to the group with the given title.
func SetGroup(f *pflag.Flag, title string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[groupAnnotation] = []string{title}
}

// Groups returns the visible flags by group, in the order in which the groups first occur.
// Flags without a group come last, under the title "Other".
func Groups(flags *pflag.FlagSet) []Group {
	var groups []Group
	other := newGroup("Other")
	flags.VisitAll(func(f *pflag.Flag) {
		title := f.Annotations[groupAnnotation]
		switch {
		case f.Hidden:
		case len(title) == 0 || title[0] == "":
			other.Flags.AddFlag(f)
		default:
			at := slices.IndexFunc(groups, func(g Group) bool { return g.Title == title[0] })
			if at < 0 {
				at, groups = len(groups), append(groups, newGroup(title[0]))
			}
			groups[at].Flags.AddFlag(f)
		}
	})
	if other.Flags.HasFlags() {
		groups = append(groups, other)
	}
	return groups
}

func newGroup(title string) Group {
	flags := pflag.NewFlagSet(title, pflag.ContinueOnError)
	flags.SortFlags = false
	return Group{Title: title, Flags: flags}
}
