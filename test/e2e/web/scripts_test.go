package web

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestScripts runs the scripts in testdata. Each line of an "sql" command is a statement. Each line
// of "http" is a request, `METHOD path body | header | ...`, in which ETAG stands for the last ETag
// received. Each line of "ws" is `method params`.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		s := start(t, t.TempDir(), "--http-hosts=db.test", "--http-max-message=64KiB")
		ws, etag := s.dial(), ""
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			for line := range strings.SplitSeq(d.Input, "\n") {
				switch d.Cmd {
				case "sql":
					if rows := s.sql(line); rows != "" {
						fmt.Fprintln(&out, rows)
					}
				case "ws":
					fmt.Fprintln(&out, ws.call(line))
				default:
					parts := strings.Split(strings.ReplaceAll(line, "ETAG", etag), " | ")
					words := append(strings.SplitN(parts[0], " ", 3), "")
					a := s.do(words[0]+" "+words[1], words[2], append(parts[1:], "X-Request-Id: id")...)
					if e := a.Header.Get("ETag"); e != "" {
						etag = e
					}
					fmt.Fprintln(&out, a.StatusCode, a.brief())
				}
			}
			return regexp.MustCompile(`(?m)"etag":"\w+",| +$`).ReplaceAllString(out.String(), "")
		})
	})
}

func (a answer) brief() string {
	if a.field("sqlstate") == "" {
		return strings.TrimSpace(a.Header.Get("Location") + " " + a.text)
	}
	text := a.field("sqlstate") + " " + a.field("detail")
	for _, name := range []string{"index", "position"} {
		if v := a.field(name); v != "" {
			text += ", " + name + " " + v
		}
	}
	return text
}
