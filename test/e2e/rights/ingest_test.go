package rights

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"nodedb.internal/client"
	"nodedb.internal/services/rpc/wire"
)

// ingestions are the rows of the matrix for points. A row's key is the value of the tag v in m.ts.
var ingestions = []request{
	{wire.Ingest, "open", "", granted},
	{wire.Ingest, "other", "", unlimited},
}

var rejectionState = regexp.MustCompile(`"sqlstate":"(\w+)"`)

func TestIngestion(t *testing.T) {
	s := matrix(t)
	defer s.admin(t).must(t, "DELETE FROM m.ts WHERE time < '2000-01-01'")
	for _, column := range columns {
		native, err := client.Connect(bounded(t), client.Config{Addrs: []string{s.addr("native")}, User: column.user, Password: password, ConnectTimeout: waitTimeout})
		if err != nil {
			t.Fatal(err)
		}
		defer native.Close()
		header := loggedIn(column.user)
		header.Set("Content-Type", "text/plain")
		for _, r := range ingestions {
			point := client.Point{Collection: "ts", Tags: map[string]string{"v": r.key}, Fields: map[string]any{"n": 1}, Time: time.Unix(1, 0)}
			out, err := native.Ingest(bounded(t), "m", point)
			state := ""
			if len(out.Rejections) > 0 {
				state = out.Rejections[0].SQLState
			} else if err != nil {
				t.Fatal(err)
			}
			checkAccess(t, column.user+" by native: ingest "+r.key, column.is, r.must, state, fmt.Sprint(err))

			state, told := "", s.postText(t, header, "ingest?schema=m", "ts,v="+r.key+" n=1 1")
			if m := rejectionState.FindStringSubmatch(told); m != nil {
				state = m[1]
			}
			checkAccess(t, column.user+" by http: ingest "+r.key, column.is, r.must, state, told)
		}
	}
}

// postText returns the body of the response to a POST, whatever its status.
func (s *server) postText(t *testing.T, header http.Header, path, body string) string {
	req, _ := http.NewRequestWithContext(bounded(t), "POST", "http://"+s.addr("http")+"/v1/"+path, strings.NewReader(body))
	req.Header = header
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	all, _ := io.ReadAll(resp.Body)
	return string(all)
}
