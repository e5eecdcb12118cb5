package sqldiff

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"strings"
	"unicode/utf8"
)

// A recording holds PostgreSQL's answers to the statements of one script, in one Mode. The
// file has one line of JSON per statement.

// RecordedMode returns the mode in which the script with the given name is recorded. It depends
// only on the name, so that all modes are covered and a new script changes no other recording.
func RecordedMode(script string) Mode {
	return Mode(crc32.ChecksumIEEE([]byte(script)) % numModes)
}

type recordedAnswer struct {
	Statement string           `json:"statement"` // see statementLabel
	Params    []uint32         `json:"params,omitempty"`
	Results   []recordedResult `json:"results,omitempty"`
	Err       *recordedMessage `json:"error,omitempty"`
	// Notices has no texts, because they may contain OIDs and are not compared.
	Notices  []recordedMessage `json:"notices,omitempty"`
	TxStatus string            `json:"tx"`
}

type recordedResult struct {
	Fields []recordedField   `json:"columns,omitempty"`
	Rows   [][]recordedBytes `json:"rows,omitempty"`
	Copy   recordedBytes     `json:"copy,omitempty"`
	Tag    string            `json:"tag,omitempty"`
}

type recordedMessage struct {
	Severity string `json:"severity"`
	Code     string `json:"code"`
	Text     string `json:"text,omitempty"`
	Position int32  `json:"position,omitempty"`
}

// recordedField is written as "type typmod size format name".
type recordedField Field

func (f recordedField) MarshalText() ([]byte, error) {
	return fmt.Appendf(nil, "%d %d %d %d %s", f.Type, f.Typmod, f.Size, f.Format, f.Name), nil
}

func (f *recordedField) UnmarshalText(text []byte) error {
	parts := strings.SplitN(string(text), " ", 5)
	f.Name = parts[len(parts)-1]
	_, err := fmt.Sscan(string(text), &f.Type, &f.Typmod, &f.Size, &f.Format)
	return err
}

// recordedBytes is written as null, as text, or as hexPrefix followed by hex digits.
type recordedBytes []byte

const hexPrefix = "hex:"

func (b recordedBytes) MarshalJSON() ([]byte, error) {
	switch {
	case b == nil:
		return []byte("null"), nil
	case isPrintable(b) && utf8.Valid(b) && !bytes.HasPrefix(b, []byte(hexPrefix)):
		return json.Marshal(string(b))
	}
	return json.Marshal(hexPrefix + hex.EncodeToString(b))
}

func (b *recordedBytes) UnmarshalJSON(data []byte) error {
	var text *string
	if err := json.Unmarshal(data, &text); err != nil || text == nil {
		return err
	}
	digits, isHex := strings.CutPrefix(*text, hexPrefix)
	if !isHex {
		*b = append(recordedBytes{}, *text...)
		return nil
	}
	var err error
	*b, err = hex.DecodeString(digits)
	return err
}

// statementLabel identifies a statement by its first words and a checksum of everything sent.
func statementLabel(s *Statement) string {
	sum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %v %q", s.SQL, s.Params, s.CopyIn))
	return fmt.Sprintf("%.40s #%08x", space.ReplaceAllString(s.SQL, " "), sum)
}

// WriteRecording stores the answers to the statements in a file.
func WriteRecording(path string, statements []*Statement, answers []*Outcome) error {
	var out bytes.Buffer
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	for i, s := range statements {
		if answers[i].Lost != nil {
			return fmt.Errorf("%s:%d: %w", s.File, s.Line, answers[i].Lost)
		}
		if err := encoder.Encode(recordAnswer(s, answers[i])); err != nil {
			return err
		}
	}
	return os.WriteFile(path, out.Bytes(), 0o644)
}

// ReadRecording returns the recorded answer to each statement. It fails if the file was recorded
// for other statements.
func ReadRecording(path string, statements []*Statement) ([]*Outcome, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(b))
	answers := make([]*Outcome, len(statements))
	for i, s := range statements {
		var a recordedAnswer
		if decoder.More() {
			if err := decoder.Decode(&a); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
			}
		}
		if a.Statement != statementLabel(s) || len(a.TxStatus) != 1 {
			return nil, fmt.Errorf("%s has no answer to the statement at %s:%d", path, s.File, s.Line)
		}
		answers[i] = a.outcome()
	}
	if decoder.More() {
		return nil, fmt.Errorf("%s has more answers than the script has statements", path)
	}
	return answers, nil
}

func recordAnswer(s *Statement, o *Outcome) recordedAnswer {
	a := recordedAnswer{Statement: statementLabel(s), TxStatus: string(o.TxStatus)}
	for _, oid := range o.Params {
		a.Params = append(a.Params, min(oid, userTypes))
	}
	for _, r := range o.Results {
		normalizeTypeOIDs(&r)
		if !hasDefinedOrder(s.SQL) || s.Ties {
			r.Rows = sortedRows(r.Rows) // so that recording again changes no line without need
		}
		result := recordedResult{Copy: r.Copy, Tag: r.Tag}
		for _, f := range r.Fields {
			result.Fields = append(result.Fields, recordedField(f))
		}
		for _, row := range r.Rows {
			values := make([]recordedBytes, len(row))
			for i, v := range row {
				values[i] = v
			}
			result.Rows = append(result.Rows, values)
		}
		a.Results = append(a.Results, result)
	}
	if e := o.Err; e != nil {
		a.Err = &recordedMessage{Severity: e.Severity, Code: e.Code, Text: e.Text, Position: e.Position}
	}
	for _, n := range o.Notices {
		a.Notices = append(a.Notices, recordedMessage{Severity: n.Severity, Code: n.Code})
	}
	return a
}

func (a *recordedAnswer) outcome() *Outcome {
	o := &Outcome{Params: a.Params, TxStatus: a.TxStatus[0]}
	for _, r := range a.Results {
		result := Result{Copy: r.Copy, Tag: r.Tag}
		for _, f := range r.Fields {
			result.Fields = append(result.Fields, Field(f))
		}
		for _, values := range r.Rows {
			row := make([][]byte, len(values))
			for i, v := range values {
				row[i] = v
			}
			result.Rows = append(result.Rows, row)
		}
		o.Results = append(o.Results, result)
	}
	if e := a.Err; e != nil {
		o.Err = &Message{Severity: e.Severity, Code: e.Code, Text: e.Text, Position: e.Position}
	}
	for _, n := range a.Notices {
		o.Notices = append(o.Notices, Message{Severity: n.Severity, Code: n.Code})
	}
	return o
}
