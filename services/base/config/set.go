package config

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"gopkg.in/yaml.v3"
)

// Set holds the settings of one process. It is not safe for concurrent use.
type Set struct {
	flags  *pflag.FlagSet
	source map[string]string
	checks []func() error
	group  string            // title for the settings that are registered next
	former map[string]string // former name by current name
}

// NewSet returns an empty Set.
func NewSet(name string) *Set {
	fs := pflag.NewFlagSet(name, pflag.ContinueOnError)
	fs.SortFlags = false
	return &Set{flags: fs, source: map[string]string{}, former: map[string]string{}}
}

// Flags returns the flags of all settings, for a command line to parse.
func (s *Set) Flags() *pflag.FlagSet { return s.flags }

// String registers a string setting whose default is the current value of *p.
func (s *Set) String(p *string, name, usage string) {
	s.flags.StringVar(p, name, *p, usage)
	s.assignGroup(name)
}

// Int registers an integer setting.
func (s *Set) Int(p *int, name, usage string) {
	s.flags.IntVar(p, name, *p, usage)
	s.assignGroup(name)
}

// Bool registers a boolean setting.
func (s *Set) Bool(p *bool, name, usage string) {
	s.flags.BoolVar(p, name, *p, usage)
	s.assignGroup(name)
}

// Duration registers a duration: 500ms, 1m30s.
func (s *Set) Duration(p *time.Duration, name, usage string) {
	s.flags.DurationVar(p, name, *p, usage)
	s.assignGroup(name)
}

// Size registers a number of bytes: 65536, 64KiB, 2GB.
func (s *Set) Size(p *Size, name, usage string) {
	s.flags.Var(p, name, usage)
	s.assignGroup(name)
}

// Alias keeps the former name of a renamed setting working as a flag, a variable and a
// key. Help shows only the current name, which wins if one source has both.
func (s *Set) Alias(former, current string) {
	s.former[current] = former
	AliasFlag(s.flags, former, current)
}

// AliasFlag adds a hidden flag that sets the same value as the flag named current.
func AliasFlag(flags *pflag.FlagSet, former, current string) {
	f := flags.Lookup(current)
	flags.AddFlag(&pflag.Flag{Name: former, Value: f.Value, DefValue: f.DefValue, NoOptDefVal: f.NoOptDefVal, Usage: current, Hidden: true})
}

// Check adds a validation, which runs once everything is loaded.
func (s *Set) Check(f func() error) { s.checks = append(s.checks, f) }

// Load completes the Set after its flags were parsed. Settings that no flag gave are taken from the
// environment, and then from file unless that is "". If that succeeds, the checks run. Errors are
// joined, so that the user sees several at once.
func (s *Set) Load(file string, lookup func(string) (string, bool)) error {
	var errs []error
	fromFile := map[string]string{}
	if file != "" {
		var err error
		if fromFile, err = readFile(file); err != nil {
			return err
		}
		for _, key := range sortedKeys(fromFile) {
			if s.flags.Lookup(key) == nil {
				errs = append(errs, fmt.Errorf("%s: unknown setting %q%s", file, key, s.suggestSetting(key)))
			}
		}
	}
	s.flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden { // an alias is loaded with its setting
			errs = append(errs, s.loadSetting(f, file, fromFile, lookup))
		}
	})
	if errors.Join(errs...) == nil {
		for _, check := range s.checks {
			if err := check(); err != nil {
				errs = append(errs, err)
			}
		}
	}
	return errors.Join(errs...)
}

// loadSetting takes one setting from the first source that has it.
func (s *Set) loadSetting(f *pflag.Flag, file string, fromFile map[string]string, lookup func(string) (string, bool)) error {
	names := []string{f.Name}
	if former, ok := s.former[f.Name]; ok {
		names = append(names, former)
	}
	set := func(value, source, place string) error {
		s.source[f.Name] = source
		if err := s.flags.Set(f.Name, value); err != nil {
			return fmt.Errorf("%s: %w", place, errors.Unwrap(wrapFlag(err)))
		}
		return nil
	}
	if slices.ContainsFunc(names, s.flags.Changed) {
		s.source[f.Name] = "flag"
		return nil
	}
	for _, name := range names {
		if v, ok := lookup(EnvName(name)); ok {
			return set(v, "environment", EnvName(name))
		}
	}
	for _, name := range names {
		if v, ok := fromFile[name]; ok {
			return set(v, "file", file+": "+name)
		}
	}
	return nil
}

// wrapFlag ensures that errors.Unwrap returns a non-nil error for any pflag error.
func wrapFlag(err error) error {
	if errors.Unwrap(err) != nil {
		return err
	}
	return fmt.Errorf("%w", err)
}

// Source says where a setting's value came from: flag, environment, file or
// default.
func (s *Set) Source(name string) string {
	if src, ok := s.source[name]; ok {
		return src
	}
	return "default"
}

// EnvName returns the environment variable of a setting.
func EnvName(name string) string {
	return "NODEDB_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// suggestSetting returns a hint that names the registered setting most similar to key.
func (s *Set) suggestSetting(key string) string {
	var names []string
	s.flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	if best := Nearest(key, names); best != "" {
		return fmt.Sprintf(" (did you mean %q?)", best)
	}
	return ""
}

// Nearest returns the name that is most similar to a misspelled word, or "" if none is close.
func Nearest(word string, names []string) string {
	best, bestDistance := "", 4
	for _, name := range names {
		if d := editDistance(word, name); d < bestDistance {
			best, bestDistance = name, d
		}
	}
	return best
}

// editDistance is the Levenshtein distance.
func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := diagonal
			if a[i] != b[j] {
				cost++
			}
			diagonal = row[j+1]
			row[j+1] = min(cost, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}

func readFile(file string) (map[string]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read settings: %w", err)
	}
	var tree map[string]any
	if err := yaml.Unmarshal(text, &tree); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	flat := map[string]string{}
	if err := flattenTree(flat, "", tree); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return flat, nil
}

func flattenTree(dst map[string]string, prefix string, tree map[string]any) error {
	for key, v := range tree {
		name := prefix + strings.ReplaceAll(key, "_", "-")
		switch v := v.(type) {
		case map[string]any:
			if err := flattenTree(dst, name+"-", v); err != nil {
				return err
			}
		case []any, nil:
			return fmt.Errorf("%s: want a single value", name)
		default:
			if _, twice := dst[name]; twice {
				return fmt.Errorf("%s is set twice", name)
			}
			dst[name] = fmt.Sprint(v)
		}
	}
	return nil
}

func sortedKeys(m map[string]string) []string {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	return keys
}
