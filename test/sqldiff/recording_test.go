package sqldiff

import (
	"path/filepath"
	"testing"
)

func TestRecordingKeepsAnswers(t *testing.T) {
	statements := []*Statement{{SQL: "SELECT 1"}, {SQL: "SELECT 2"}}
	answers := []*Outcome{
		{TxStatus: 'T', Params: []uint32{23}, Notices: []Message{{Severity: "NOTICE", Code: "00000"}}, Results: []Result{{
			Fields: []Field{{Name: "a b", Type: 25, Typmod: -1, Size: -1, Format: 1}},
			Rows:   [][][]byte{{nil}, {{}}, {[]byte("hex:00")}, {{0, 0xff}}, {[]byte("é\n")}},
			Tag:    "SELECT 5",
		}}},
		{TxStatus: 'E', Err: &Message{Severity: "ERROR", Code: "22012", Position: 3}},
	}
	path := filepath.Join(t.TempDir(), "recording")
	if err := WriteRecording(path, statements, answers); err != nil {
		t.Fatal(err)
	}
	read, err := ReadRecording(path, statements)
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range statements {
		if d := Compare(s, answers[i], read[i]); !d.Equal() {
			t.Errorf("%s: the recording differs in %v:\n%v", s.SQL, d, read[i])
		}
	}
	for name, changed := range map[string][]*Statement{
		"an edited statement": {statements[0], {SQL: "SELECT 3"}},
		"a removed statement": statements[:1],
		"an added statement":  {statements[0], statements[1], statements[1]},
	} {
		if _, err := ReadRecording(path, changed); err == nil {
			t.Errorf("the recording was accepted for a script with %s", name)
		}
	}
}
