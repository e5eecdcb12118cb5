package control

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	errorv1 "nodedb.internal/proto/gen/nodedb/error/v1"
	"nodedb.internal/services/base/dberr"
)

// Status converts err to a gRPC status error that matches its code. It returns nil and existing
// status errors unchanged.
func Status(err error) error {
	if err == nil {
		return nil
	}
	e, ok := dberr.As(err)
	if !ok {
		if _, is := status.FromError(err); is {
			return err
		}
		if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			return status.FromContextError(err).Err()
		}
		e = dberr.From(err)
	}
	s, detailErr := status.New(statusCode(e.Code), e.Error()).WithDetails(&errorv1.Error{
		Code: e.Code.String(), Message: e.Error(), Detail: e.Detail, Hint: e.Hint, Leader: e.Leader, LeaderTerm: e.LeaderTerm,
	})
	if detailErr != nil {
		return status.Error(statusCode(e.Code), e.Error())
	}
	return s.Err()
}

// statusCode maps a code to a gRPC code. As google.rpc.Code specifies, only Unavailable means that
// the same call may be retried.
func statusCode(c dberr.Code) codes.Code {
	switch c {
	case dberr.SuccessfulCompletion, dberr.Warning:
		return codes.Unknown // These codes are not errors.
	case dberr.QueryCanceled:
		return codes.Canceled
	case dberr.DataCorrupted:
		return codes.DataLoss
	case dberr.ObjectNotInPrerequisiteState, dberr.ObjectInUse:
		return codes.FailedPrecondition
	case dberr.DuplicateObject:
		return codes.AlreadyExists
	}
	switch info := c.Info(); info.HTTP {
	case 400, 410:
		return codes.InvalidArgument
	case 401:
		return codes.Unauthenticated
	case 403:
		return codes.PermissionDenied
	case 404:
		return codes.NotFound
	case 408:
		return codes.DeadlineExceeded
	case 409:
		return codes.Aborted
	case 413, 507:
		return codes.ResourceExhausted
	case 501:
		return codes.Unimplemented
	case 503:
		if info.Safety == dberr.Safe {
			return codes.Unavailable
		}
		return codes.Aborted
	case 504:
		return codes.Unknown
	default:
		return codes.Internal
	}
}
