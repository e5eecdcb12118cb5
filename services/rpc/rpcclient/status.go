package rpcclient

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	errorv1 "nodedb.internal/proto/gen/nodedb/error/v1"
	"nodedb.internal/services/base/dberr"
)

// FromStatus converts a gRPC error from a control interface back to the original error (see
// api.Status), or to an error that describes the failed call. It returns nil for nil.
func FromStatus(err error) error {
	if err == nil {
		return nil
	}
	s := status.Convert(err)
	for _, d := range s.Details() {
		if e, ok := d.(*errorv1.Error); ok {
			return &dberr.Error{
				Code: dberr.Parse(e.Code), Message: e.Message, Detail: e.Detail, Hint: e.Hint,
				Leader: e.Leader, LeaderTerm: e.LeaderTerm,
			}
		}
	}
	e := dberr.New(withoutDetail(s.Code()), "%s", s.Message())
	switch s.Code() {
	case codes.Canceled:
		e.Cause = context.Canceled
	case codes.DeadlineExceeded:
		e.Cause = context.DeadlineExceeded
	}
	return e
}

// withoutDetail returns the error code for a status that gRPC generated itself.
func withoutDetail(c codes.Code) dberr.Code {
	switch c {
	case codes.Canceled:
		return dberr.QueryCanceled
	case codes.DeadlineExceeded:
		return dberr.StatementTimeout
	case codes.Unavailable:
		return dberr.ConnectionFailure
	case codes.Unauthenticated:
		return dberr.InvalidAuthorization
	case codes.PermissionDenied:
		return dberr.InsufficientPrivilege
	case codes.Unimplemented:
		return dberr.FeatureNotSupported
	case codes.InvalidArgument:
		return dberr.InvalidParameterValue
	case codes.ResourceExhausted:
		return dberr.ProgramLimitExceeded
	default:
		return dberr.Internal
	}
}
