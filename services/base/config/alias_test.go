package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFormerNamesKeepWorking(t *testing.T) {
	for name, c := range map[string]struct {
		args      []string
		env       map[string]string
		file      string
		want, src string
	}{
		"flag":                            {args: []string{"--old-name=a"}, want: "a", src: "flag"},
		"variable":                        {env: map[string]string{"NODEDB_OLD_NAME": "a"}, want: "a", src: "environment"},
		"key":                             {file: "old-name: a", want: "a", src: "file"},
		"old flag beats new variable":     {args: []string{"--old-name=a"}, env: map[string]string{"NODEDB_NEW_NAME": "b"}, want: "a", src: "flag"},
		"old variable beats new key":      {env: map[string]string{"NODEDB_OLD_NAME": "a"}, file: "new-name: b", want: "a", src: "environment"},
		"new variable beats old variable": {env: map[string]string{"NODEDB_OLD_NAME": "a", "NODEDB_NEW_NAME": "b"}, want: "b", src: "environment"},
	} {
		t.Run(name, func(t *testing.T) {
			var got string
			set := NewSet("test")
			set.String(&got, "new-name", "a setting")
			set.Alias("old-name", "new-name")
			file := filepath.Join(t.TempDir(), "settings.yaml")
			if err := os.WriteFile(file, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := set.Flags().Parse(c.args); err != nil {
				t.Fatal(err)
			}
			if err := set.Load(file, func(name string) (string, bool) { v, ok := c.env[name]; return v, ok }); err != nil {
				t.Fatal(err)
			}
			if got != c.want || set.Source("new-name") != c.src {
				t.Errorf("got %q from %s, want %q from %s", got, set.Source("new-name"), c.want, c.src)
			}
			if help := Groups(set.Flags())[0].Flags.FlagUsages(); strings.Contains(help, "old-name") {
				t.Errorf("help shows the former name:\n%s", help)
			}
		})
	}
}
