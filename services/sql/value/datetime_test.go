package value

import (
	"testing"

	"nodedb.internal/services/testkit/golden"
)

// testEnv reads the settings of a golden file.
func testEnv(t *testing.T, zone, dateStyle, intervalStyle string) *Env {
	t.Helper()
	env, err := NewEnv(map[string]string{"timezone": zone, "datestyle": dateStyle, "intervalstyle": intervalStyle})
	if err != nil {
		t.Fatal(err)
	}
	return env
}

func TestDateAndTimeTextsAgreeWithPostgreSQL(t *testing.T) {
	golden.Run(t, "datetimetext.tsv", func(c []string) (string, error) {
		typ, _ := TypeByName(c[0])
		env := testEnv(t, c[1], c[2], c[3])
		v, err := Parse(typ, c[4], env)
		if err != nil {
			return "", err
		}
		return TextOf(v, env), nil
	})
}
