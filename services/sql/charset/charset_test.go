package charset

import (
	"testing"

	"nodedb.internal/services/base/dberr"
)

// Conversion in both directions matches PostgreSQL 15's convert_from and convert_to.
func TestTextGoesBothWays(t *testing.T) {
	for _, c := range [...]struct{ name, bytes, text string }{
		{"LATIN1", "Jos\xe9 \x85", "José \u0085"}, {"latin9", "\xa4", "€"}, {"Windows-1252", "\x80 Jos\xe9", "€ José"},
		{"win1251", "\xcf\xf0\xe8\xe2\xe5\xf2", "Привет"}, {"KOI8-R", "\xf0\xd2\xc9\xd7\xc5\xd4", "Привет"}, {"WIN866", "\x8f\xe0", "Пр"},
		{"SJIS", "\x93\xfa\x96{\x8c\xea \xb1 \x95\\", "日本語 ｱ 表"}, {"EUC_JP", "\xc6\xfc\xcb\xdc \x8e\xb1", "日本 ｱ"},
		{"EUC_KR", "\xc7\xd1", "한"}, {"uhc", "\x8c\x63", "똠"}, {"GBK", "\xd6\xd0\xce\xc4", "中文"}, {"EUC_CN", "\xd6\xd0", "中"},
		{"GB18030", "\xd6\xd0 \x81\x30\x81\x30", "中 \u0080"}, {"BIG5", "\xa4\xa4\xa4\xe5", "中文"},
		{"ISO_8859_7", "\xe1", "α"}, {"UTF-8", "Grüße", "Grüße"}, {"SQL_ASCII", "Grüße", "Grüße"},
	} {
		e, err := Lookup(c.name)
		if err != nil || e == nil {
			t.Fatalf("%s: %v, %v", c.name, e, err)
		}
		if got, err := e.Text([]byte(c.bytes)); err != nil || string(got) != c.text {
			t.Errorf("%s: %x is %q, %v, want %q", c.name, c.bytes, got, err, c.text)
		}
		if got, err := e.Encode(nil, c.text); err != nil || string(got) != c.bytes {
			t.Errorf("%s: %q is %x, %v, want %x", c.name, c.text, got, err, c.bytes)
		}
		// Decoding gives the same text wherever the input is split.
		for cut := range len(c.bytes) {
			got, n, err := e.Decode(nil, []byte(c.bytes)[:cut], false)
			if err == nil {
				got, _, err = e.Decode(got, []byte(c.bytes)[n:], true)
			}
			if err != nil || string(got) != c.text {
				t.Errorf("%s, cut at %d: %q, %v", c.name, cut, got, err)
			}
		}
	}
}

// Errors match PostgreSQL's and show the offending bytes.
func TestWhatIsNoTextIsRefused(t *testing.T) {
	for _, c := range [...]struct {
		name, bytes string
		code        dberr.Code
		want        string
	}{
		{"UTF8", "a\xc3(", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0xc3 0x28`},
		{"UTF8", "\xff\xfea\x00", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0x00`},
		{"SQL_ASCII", "\xe9", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "UTF8": 0xe9`},
		{"SJIS", "\x93", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "SJIS": 0x93`},
		{"SJIS", "\xe9\n", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "SJIS": 0xe9 0x0a`},
		{"SJIS", "\x80\xd0", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "SJIS": 0x80 0xd0`},
		{"EUC_JP", "\xc3\x96", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "EUC_JP": 0xc3 0x96`},
		{"EUC_JP", "\x8f\xb0a", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "EUC_JP": 0x8f 0xb0 0x61`},
		{"EUC_CN", "\xd6a", dberr.CharacterNotInRepertoire, `invalid byte sequence for encoding "EUC_CN": 0xd6 0x61`},
		{"WIN1252", "\x81", dberr.UntranslatableCharacter, `character with byte sequence 0x81 in encoding "WIN1252" has no equivalent in encoding "UTF8"`},
	} {
		e, _ := Lookup(c.name)
		if _, err := e.Text([]byte(c.bytes)); dberr.CodeOf(err) != c.code || err.Error() != c.want {
			t.Errorf("%s: got %v, want %s", c.name, err, c.want)
		}
	}
	for text, want := range map[string]string{
		"ok\xe2\x82": "0xe2 0x82", "\xf0\x9f\x98": "0xf0 0x9f 0x98", "\xed\xa0\x80x": "0xed 0xa0 0x80", "\xc0\x80": "0xc0 0x80", "\xf8": "0xf8",
	} {
		want = `invalid byte sequence for encoding "UTF8": ` + want
		if _, err := UTF8.Text([]byte(text)); err == nil || err.Error() != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	latin, _ := Lookup("LATIN1")
	const want = `character with byte sequence 0xe2 0x82 0xac in encoding "UTF8" has no equivalent in encoding "LATIN1"`
	if _, err := latin.Encode(nil, "5 €"); dberr.CodeOf(err) != dberr.UntranslatableCharacter || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
	if got := string(latin.EncodeAll(nil, "é für 5 €")); got != "\xe9 f\xfcr 5 ?" {
		t.Errorf("got %q", got)
	}
	if e, err := Lookup("cp1252"); e != nil || err != nil {
		t.Errorf("got %v, %v for a name that PostgreSQL does not know", e, err)
	}
	if _, err := Lookup("EUC_TW"); dberr.CodeOf(err) != dberr.FeatureNotSupported {
		t.Errorf("got %v", err)
	}
}
