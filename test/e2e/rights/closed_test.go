package rights

import (
	"testing"

	"nodedb.internal/test/e2e/doors"
)

func TestNewUserGetsNothing(t *testing.T) {
	s := shared(t)
	s.admin(t).must(t, "CREATE USER newcomer PASSWORD '"+password+"'; CREATE TABLE before_newcomer (id int)")
	for _, door := range doors.Names() {
		c := s.at(t, door, "newcomer")
		c.must(t, "SELECT 1")
		c.fails(t, "42501", "TABLE before_newcomer")
	}
}
