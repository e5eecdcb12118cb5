package web

import (
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
)

// described returns the object at path in the OpenAPI description.
func described(t *testing.T, path ...string) map[string]any {
	t.Helper()
	at, err := openAPI()
	for _, name := range path {
		at, _ = at[name].(map[string]any)
	}
	if at == nil || err != nil {
		t.Fatalf("openapi.yaml has no %q: %v", path, err)
	}
	return at
}

func TestOpenAPIHasTheRoutes(t *testing.T) {
	served, listed := map[string]bool{}, map[string]bool{} // true for routes that need no login
	for _, r := range routes {
		for method := range r.methods {
			served[strings.ToLower(method)+" "+strings.Replace(r.path, "...", "", 1)] = r.access != users
		}
	}
	for path := range described(t, "paths") {
		for method := range described(t, "paths", path) {
			if method != "parameters" {
				listed[method+" "+path] = described(t, "paths", path, method)["security"] != nil
				described(t, "paths", path, method, "responses", "default")
			}
		}
	}
	if !maps.Equal(served, listed) {
		t.Errorf("served are\n%v\nlisted are\n%v", served, listed)
	}
	for _, ref := range regexp.MustCompile(`"#/(.*?)"`).FindAllSubmatch(openAPIText, -1) {
		described(t, strings.Split(string(ref[1]), "/")...)
	}
}

func TestOpenAPIHasTheFields(t *testing.T) {
	for name, v := range map[string]any{
		"Status": serverStatus{}, "Credentials": credentials{}, "Identity": identity{}, "Cluster": rpcclient.Overview{},
		"Statement": statement{}, "Query": query{}, "Notice": notice{}, "Batch": batch{}, "Operation": operation{},
		"Collection": collection{}, "Problem": problem{}, "Ingested": ingested{}, "Rejection": rejection{}, "Search": searchQuery{},
		"Traversal": traversal{}, "Poll": poll{}, "Commit": offsetCommit{}, "Publish": publication{}, "Message": message{},
	} {
		var want []string
		for _, f := range reflect.VisibleFields(reflect.TypeOf(v)) {
			if field, _, _ := strings.Cut(f.Tag.Get("json"), ","); field != "" {
				want = append(want, field)
			}
		}
		slices.Sort(want)
		if got := slices.Sorted(maps.Keys(described(t, "components", "schemas", name, "properties"))); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}
