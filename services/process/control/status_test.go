package control

import (
	"testing"

	"google.golang.org/grpc/codes"

	"nodedb.internal/services/base/dberr"
)

// Aborted suggests a retry, which would not help a node that cannot leave yet.
func TestWhatMustChangeFirstIsAFailedPrecondition(t *testing.T) {
	for _, c := range []dberr.Code{dberr.ObjectNotInPrerequisiteState, dberr.ObjectInUse} {
		if got := statusCode(c); got != codes.FailedPrecondition {
			t.Errorf("%s: got %v, want FailedPrecondition", c.SQLState(), got)
		}
	}
}
