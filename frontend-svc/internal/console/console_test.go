package console

import (
	"net/http/httptest"
	"regexp"
	"testing"
)

func TestFilesAreServedAndMakeNoMarkupOfText(t *testing.T) {
	want := map[string]int{"/": 200, "/console/": 404, "/app.js": 404, "/console/../console.go": 404}
	files, err := static.ReadDir("static")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		want["/console/"+f.Name()] = 200
	}
	markup := regexp.MustCompile(`[a-z]HTML|document\.write|DOMParser|ContextualFragment|\beval\(`)
	for path, status := range want {
		w := httptest.NewRecorder()
		Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
		if found := markup.Find(w.Body.Bytes()); w.Code != status || found != nil {
			t.Errorf("%s: got %d, want %d; found %q", path, w.Code, status, found)
		}
	}
}
