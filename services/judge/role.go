package judge

import (
	"reflect"

	"nodedb.internal/services/catalog"
)

// putUser lets everybody change his own password.
func (j *Judge) putUser(u *catalog.User) error {
	if j.role != nil {
		own := j.role.User
		if own.SCRAM = u.SCRAM; reflect.DeepEqual(&own, u) {
			return nil
		}
	}
	return errSuperuser
}
