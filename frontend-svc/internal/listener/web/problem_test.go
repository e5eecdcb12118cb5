package web

import (
	"net/http"
	"testing"

	"nodedb.internal/services/base/dberr"
)

func TestEveryCodeIsAProblem(t *testing.T) {
	for _, code := range dberr.Codes() {
		if code.SQLState() < "02" { // success and warning codes
			continue
		}
		p := problemOf(dberr.New(code, ""), "id")
		if p.Status < 400 || p.Status == http.StatusRequestTimeout || p.SQLState != code.SQLState() || p.Detail == "" {
			t.Errorf("%v: got %+v", code, p)
		}
		if p := problemOf(partlyCommitted{dberr.New(code, "")}, "id"); p.Retry != "no" && p.Retry != "unknown" {
			t.Errorf("%v: a partly committed request is marked as retryable: %s", code, p.Retry)
		}
	}
}
