package expr

import "strings"

var (
	fieldSamples = strings.Split("microseconds milliseconds second minute hour day week month quarter year decade century millennium dow isodow doy isoyear epoch julian timezone timezone_hour Year MON nope", " ")
	timeFormats  = []string{
		"YYYY-MM-DD HH24:MI:SS", "YYYY-MM-DD HH12:MI:SS.MS AM", "FMMonth DD, YYYY", "Day, DDth Month YYYY", "Dy DD Mon YY", "IYYY-IW-ID", "YYYY\"Q\"Q", "HH:MI pm", "US", "FF3 FF6", "SSSS", "J", "DDD WW W D", "CC", "Y,YYY", "RM rm FMRM",
		"MONTH Month month MON Mon mon", "DAY day DY dy", "FMDD.FMMM.YYYY", "B.C. YYYY AD", "TZ tz OF TZH:TZM", "HH24MISS", "FMHH24:FMMI:FMSS", "yyyymmdd", "hh24\"h\" mi\"m\"", "DDTH ddth FMDDth", "YYYth Yth", "\\\"YYYY\\\"", "IYY IY I YYY YY Y IDDD",
	}
	numberFormats = []string{
		"999", "9999.99", "0000", "FM9999.99", "FM0000.0099", "S999", "999S", "SG999", "MI999", "999MI", "PL999", "999PR", "FM999PR", "9,999,999", "9G999D99", "L999", "RN", "FMRN", "rn", "99V99", "9.99EEEE", "999th", "FM999TH", ".99", "9.", "FM9.9", "B999", "000.000", "\"x\"999\"y\"", "99 99", "FM", "S0.9", "9S", "D99", "999,999S",
	}
	parseInputs = []string{
		"2024-02-29 13:14:15", "29 Feb 2024", "February 29, 2024", "20240229", "2024-060", "24/2/9", "12:34 PM", "2024-02-30", "abc", "0044-03-15 BC", "2024-W09-4", "1.5", "99-12-31",
	}
	parseFormats = []string{
		"YYYY-MM-DD HH24:MI:SS", "DD Mon YYYY", "Month DD, YYYY", "YYYYMMDD", "YYYY-DDD", "YY/MM/DD", "HH12:MI AM", "YYYY-MM-DD", "YYYY-MM-DD BC", "IYYY-\"W\"IW-ID", "SS.MS", "FXYYYY-MM-DD", "YY-MM-DD", "MM/DD/YYYY",
	}
	patternSamples = []string{"a", "^H", "[a-z]+", "(l+)(o)", "o$", "b*", "\\d+", "[[:alpha:]]+", "x|y", "(", "[", "a{2}", "(?i)HELLO", ".", "\\w+", "[^a]", "(a)?b", "äö", "^$", "(.)(.)", "l+?", "\\s"}
	likeSamples    = []string{"%", "a%", "%c", "%l%", "_bc", "a\\%c", "a_c", "", "%\\", "A%", "H_llo W%d", "%%o%_", "ä%"}
	subjectSamples = []string{"", "a", "abc", "Hello World", "äöü€", "a,b,,c", "foobarbaz", "12 apples, 3 pears", "line1\nline2", "x\\y", "ABC"}
)

// argSamples holds, by function, sample literals for arguments where the type's general samples are
// not meaningful. A nil entry means the type's samples.
var argSamples = map[string][][]string{
	"date_part":             {fieldSamples},
	"extract":               {fieldSamples},
	"date_trunc":            {fieldSamples, nil, {"UTC", "America/New_York", "Asia/Kolkata", "Nowhere/Land"}},
	"timezone":              {{"UTC", "America/New_York", "Europe/Berlin", "+02", "EST", "Nowhere/Land"}},
	"make_timestamptz":      {nil, nil, nil, nil, nil, nil, {"UTC", "America/New_York", "Nowhere/Land"}},
	"to_char":               {nil, append(append([]string{}, timeFormats...), "")},
	"to_date":               {parseInputs, parseFormats},
	"to_timestamp":          {parseInputs, parseFormats},
	"to_number":             {{"12", "-12.5", "1,234.5", "<12>", "12-", " 7", "abc", "", "$1", "+3", "12.345", "1e5"}, numberFormats},
	"encode":                {nil, {"hex", "base64", "escape", "nope"}},
	"decode":                {{"", "00ff", "0", "zz", "YWJj", "YWI=", "a\\\\b\\001", "ab c", "Y W J j", "===="}, {"hex", "base64", "escape", "nope"}},
	"textlike":              {subjectSamples, likeSamples},
	"textnlike":             {subjectSamples, likeSamples},
	"texticlike":            {subjectSamples, likeSamples},
	"like_escape":           {likeSamples, {"", "\\", "x", "%", "ab", "ä"}},
	"textregexeq":           {subjectSamples, patternSamples},
	"textregexne":           {subjectSamples, patternSamples},
	"texticregexeq":         {subjectSamples, patternSamples},
	"regexp_match":          {subjectSamples, patternSamples, {"", "i", "g", "n"}},
	"regexp_replace":        {subjectSamples, patternSamples, {"", "x", "[\\1]", "\\&\\&", "\\\\", "\\2\\1"}, {"", "g", "i", "gi"}, nil, {"", "i"}},
	"regexp_split_to_array": {subjectSamples, patternSamples, {"", "i"}},
	"regexp_like":           {subjectSamples, patternSamples, {"", "i", "n", "q"}},
	"regexp_count":          {subjectSamples, patternSamples, {"1", "2", "3"}, {"", "i"}},
	"regexp_instr":          {subjectSamples, patternSamples, {"1", "2"}, {"1", "2"}, {"0", "1"}, {"", "i"}, {"0", "1"}},
	"regexp_substr":         {subjectSamples, patternSamples, {"1", "2"}, {"1", "2"}, {"", "i"}, {"0", "1"}},
	"similar_to_escape":     {{"a%", "_b(c|d)", "[a-c]+", "a\\\"b\\\"c", "", "x*y?", "%(b|d)%", "#\"x#\"", "a.b^$"}, {"", "\\", "#", "ab"}},
	"format":                {{"%s", "%I and %L", "%1$s %1$I", "%5s|%-5s|", "%%", "%", "%x", "%3$s", "%*s", "a"}},
	"split_part":            {{"a,b,,c", "", "abc", "a--b--c"}, {",", "--", "", "x"}, {"1", "2", "-1", "0", "9", "-9"}},
	"lpad":                  {nil, {"0", "3", "10", "-1"}, {"", "x", "xy", "ä"}},
	"rpad":                  {nil, {"0", "3", "10", "-1"}, {"", "x", "xy", "ä"}},
	"substring":             {nil, {"1", "2", "0", "-2", "100"}, {"0", "1", "3", "-1", "100"}},
	"overlay":               {nil, nil, {"1", "2", "0", "5"}, {"0", "1", "3", "-1"}},
	"repeat":                {nil, {"0", "1", "3", "-1"}},
	"normalize":             {nil, {"NFC", "NFD", "NFKC", "NFKD", "nope"}},
	"is_normalized":         {nil, {"NFC", "NFD", "nope"}},
	"parse_ident":           {{"a", "A.b", "\"A b\".c", "a.", ".a", "\"\"", "\"x", "a b", " a . b ", "foo$1", "1a"}},
	"quote_ident":           {{"abc", "Abc", "select", "a b", "", "a\"b", "ä", "_x1", "1x", "between", "user", "name"}},
	"array_to_string":       {nil, {",", "", "ab"}, {"*", ""}},
	"string_to_array":       {nil, {",", "", "b", "NULL"}, {"", "a", "NULL"}},
	"make_date":             {{"2024", "-44", "0", "1", "2147483647"}, {"1", "2", "13", "12"}, {"1", "29", "30", "31", "0"}},
	"make_time":             {{"0", "23", "24", "-1"}, {"0", "59", "60"}, {"0", "59.999", "60", "61", "NaN"}},
	"make_timestamp":        {{"2024", "-44", "0"}, {"1", "2", "13"}, {"1", "29", "31"}, {"0", "23", "24"}, {"0", "59"}, {"0", "1.5", "60"}},
	"date_bin":              {{"15 minutes", "1 day", "0", "1 month", "-1 hour", "7 days"}},
	"jsonb_set":             {nil, {"{a}", "{b,c}", "{b,c,0}", "{0}", "{-1}", "{9}", "{x,y}", "{}"}},
	"jsonb_insert":          {nil, {"{a}", "{b,c}", "{b,c,0}", "{0}", "{-1}", "{9}", "{x,y}", "{}"}},
	"jsonb_delete_path":     {nil, {"{a}", "{b,c}", "{b,c,0}", "{0}", "{-1}", "{9}", "{x,y}", "{}"}},
	"jsonb_object_field":    {nil, {"a", "b", "x"}},
	"jsonb_extract_path":    {nil, {"{a}", "{b,c}", "{b,c,0}", "{0}", "{-1}", "{9}", "{x,y}", "{}"}},
	"json_extract_path":     {nil, {"{a}", "{b,c}", "{b,c,0}", "{0}", "{-1}", "{9}", "{x,y}", "{}"}},
	"json_object_field":     {nil, {"a", "b", "x"}},
	"pg_size_bytes":         {{"1", "1kB", "1.5 MB", "1e3", "-2 GB", "x", "1 xB", "10 TB"}},
	"power":                 {{"2", "-2", "0", "1.5", "10"}, {"0", "2", "-1", "0.5", "-2.5", "3"}},
	"numeric_power":         {{"2", "-2", "0", "1.5", "10"}, {"0", "2", "-1", "0.5", "-2.5", "3"}},
	"round":                 {nil, {"0", "1", "2", "-1", "-5"}},
	"trunc":                 {nil, {"0", "1", "2", "-1", "-5"}},
	"translate":             {{"12345", "abcabc", "äöü"}, {"143", "abc", "ä", ""}, {"ax", "", "xyz"}},
	"bit":                   {nil, {"0", "1", "3", "40"}},
}

// literalsOf returns the sample literals for argument i of a function.
func literalsOf(f *Overload, i int, typeName string) []string {
	s := argSamples[f.Name]
	if f.Name == "to_char" && i == 1 {
		switch f.Args[0].Kind.String() {
		case "timestamp", "timestamptz", "interval":
		default:
			return numberFormats
		}
	}
	if strings.HasPrefix(f.Name, "regexp") && i > 2 && typeName == "int4" {
		return []string{"1", "2", "0"}
	}
	if f.Name == "timezone" && typeName == "interval" || f.Name == "to_timestamp" && typeName == "float8" {
		return samples[typeName]
	}
	if i < len(s) && s[i] != nil && (typeName == "text" || f.Args[i].Kind.String() != "bytea" && !strings.HasPrefix(f.Name, "substring") || f.Name == "substring" && i > 0 && typeName == "int4") {
		return s[i]
	}
	return samples[typeName]
}
