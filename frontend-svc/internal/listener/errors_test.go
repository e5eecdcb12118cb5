package listener

import (
	"fmt"
	"regexp"
	"testing"

	"nodedb.internal/services/base/dberr"
)

// Every error code has a valid representation in every protocol.
func TestEveryCode(t *testing.T) {
	state, prefix := regexp.MustCompile(`^[0-9A-Z]{5}$`), regexp.MustCompile(`^[A-Z]+$`)
	for _, code := range dberr.Codes() {
		got := ToClientError(fmt.Errorf("wrapped: %w", dberr.New(code, "")))
		if !state.MatchString(got.SQLState) || got.SQLState != code.SQLState() || !prefix.MatchString(got.RESP) {
			t.Errorf("%v: got SQLSTATE %q, prefix %q", code, got.SQLState, got.RESP)
		}
		if failure := got.SQLState >= "03"; got.HTTP < 200 || got.HTTP > 599 || failure && got.HTTP < 400 {
			t.Errorf("%v: got HTTP status %d", code, got.HTTP)
		}
		if got.Name == "" || got.Message == "" || got.Hint != code.Info().Advice || got.Retry() == "" {
			t.Errorf("%v: got %+v, %+v", code, got.Info, *got.Error)
		}
		if _, inner := clientCodes[got.Code]; inner {
			t.Errorf("%v is shown to clients", got.Code)
		}
		if unknown := code.Info().Safety == dberr.Unknown; unknown != (got.Retry() == "unknown") {
			t.Errorf("%v: retry is %q", code, got.Retry())
		}
	}
}
