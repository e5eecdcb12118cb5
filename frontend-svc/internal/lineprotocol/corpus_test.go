package lineprotocol

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	reference "github.com/influxdata/line-protocol/v2/lineprotocol"

	"nodedb.internal/services/sql/series"
)

// corpusText is a JSON string, or an object with base64 for text that is not UTF-8.
type corpusText string

func (c *corpusText) UnmarshalJSON(data []byte) error {
	if data[0] == '"' {
		return json.Unmarshal(data, (*string)(c))
	}
	var encoded struct{ Binary []byte }
	err := json.Unmarshal(data, &encoded)
	*c = corpusText(encoded.Binary)
	return err
}

type corpusField struct {
	Key   corpusText
	Value struct {
		Float  *float64
		Int    *int64
		Uint   *uint64
		Bool   *bool
		String *corpusText
	}
}

type corpusPoint struct {
	Time   int64
	Name   corpusText
	Tags   []struct{ Key, Value corpusText }
	Fields []corpusField
}

// expect returns the description of the point, or the documented deviation that rejects it.
func (p *corpusPoint) expect() (description, deviation string) {
	tags, fields, longest := map[string]string{}, map[string]string{}, len(p.Name)
	for _, t := range p.Tags {
		tags[string(t.Key)], longest = string(t.Value), max(longest, len(t.Key))
	}
	for _, f := range p.Fields {
		name, v := string(f.Key), f.Value
		switch longest = max(longest, len(name)); {
		case v.Float != nil:
			fields[name] = describeFloat(*v.Float)
		case v.Int != nil:
			fields[name] = fmt.Sprint(*v.Int, "i")
		case v.Uint != nil && *v.Uint > math.MaxInt64:
			return "", "unsigned integer above int8"
		case v.Uint != nil:
			fields[name] = fmt.Sprint(*v.Uint, "i")
		case v.Bool != nil:
			fields[name] = fmt.Sprint(*v.Bool)
		case strings.Contains(string(*v.String), "\x00"):
			return "", "zero byte in a string"
		default:
			fields[name] = strconv.Quote(string(*v.String))
		}
	}
	switch {
	case longest > maxNameBytes:
		return "", "name above 63 bytes"
	case p.Time < series.MinTime || p.Time > series.MaxTime:
		return "", "timestamp at the end of the range"
	}
	return describePoint(string(p.Name), tags, fields, p.Time), ""
}

// compare checks the parser against the expected points, or against an expected error if there are
// none and fails is set. It returns the deviation that applies, if any.
func compare(t *testing.T, input string, o Options, points []corpusPoint, fails bool) (deviation string) {
	lines, rejected, _ := parseAll(t, strings.NewReader(input), o)
	if fails {
		if rejected == 0 {
			t.Errorf("%q: no line was rejected:\n%s", input, listLines(lines))
		}
		return ""
	}
	var got, want []string
	for _, line := range slices.Sorted(maps.Keys(lines)) {
		if !strings.HasPrefix(lines[line], "rejected: ") {
			got = append(got, lines[line])
		}
	}
	for _, p := range points {
		if description, why := p.expect(); why != "" {
			deviation = why
		} else {
			want = append(want, description)
		}
	}
	if !slices.Equal(got, want) || rejected != len(points)-len(want) {
		t.Errorf("%q: got\n%swant %q", input, listLines(lines), want)
	}
	return deviation
}

func TestReferenceCorpus(t *testing.T) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", "github.com/influxdata/line-protocol/v2/lineprotocol").Output()
	if err != nil {
		t.Fatalf("locate the reference parser: %v", err)
	}
	data, err := os.ReadFile(filepath.Join(string(bytes.TrimSpace(dir)), "testdata", "corpus.json"))
	if err != nil {
		t.Fatal(err)
	}
	var corpus struct {
		Decode map[string]struct {
			Input struct {
				Text        corpusText
				DefaultTime int64
				Precision   string
			}
			Output struct {
				Result []corpusPoint
				Error  string
			}
		}
	}
	if err := json.Unmarshal(data, &corpus); err != nil {
		t.Fatal(err)
	}
	outcomes := map[string]int{}
	for _, c := range corpus.Decode {
		precision, err := time.ParseDuration(c.Input.Precision)
		if err != nil {
			t.Fatal(err)
		}
		o := Options{Precision: precision, Now: time.Unix(0, c.Input.DefaultTime)}
		outcomes[compare(t, string(c.Input.Text), o, c.Output.Result, c.Output.Error != "")]++
	}
	want := map[string]int{"": 6603, "timestamp at the end of the range": 4, "unsigned integer above int8": 8}
	if !maps.Equal(outcomes, want) {
		t.Errorf("cases by deviation: got %#v, want %#v", outcomes, want)
	}
}

// decodeWithReference returns the points that the reference parser finds, or false for any error.
func decodeWithReference(input []byte) (points []corpusPoint, ok bool) {
	for d := reference.NewDecoderWithBytes(input); d.Next(); {
		name, err := d.Measurement()
		p, seen := corpusPoint{Name: corpusText(name)}, map[string]bool{}
		for err == nil {
			var key, v []byte
			if key, v, err = d.NextTag(); key == nil {
				break
			} else if seen[string(key)] {
				return nil, false
			}
			seen[string(key)], p.Tags = true, append(p.Tags, struct{ Key, Value corpusText }{corpusText(key), corpusText(v)})
		}
		for err == nil {
			var key []byte
			var v reference.Value
			if key, v, err = d.NextField(); key == nil {
				break
			}
			f := corpusField{Key: corpusText(key)}
			switch v := v.Interface().(type) {
			case float64:
				f.Value.Float = &v
			case int64:
				f.Value.Int = &v
			case uint64:
				f.Value.Uint = &v
			case bool:
				f.Value.Bool = &v
			case string:
				f.Value.String = new(corpusText(v))
			}
			p.Fields = append(p.Fields, f)
		}
		if err != nil {
			return nil, false
		}
		at, err := d.Time(reference.Nanosecond, time.Unix(0, 0))
		if err != nil {
			return nil, false
		}
		p.Time = at.UnixNano()
		points = append(points, p)
	}
	return points, true
}

func FuzzAgainstReference(f *testing.F) {
	for _, c := range examples {
		f.Add([]byte(c.input))
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		if len(input) > 2000 || bytes.HasPrefix(input, []byte(byteOrderMark)) {
			return // The size limits and the byte-order mark are documented deviations.
		}
		points, ok := decodeWithReference(input)
		compare(t, string(input), Options{Now: time.Unix(0, 0)}, points, !ok)
	})
}
