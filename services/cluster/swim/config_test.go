package swim

import (
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"nodedb.internal/services/base/config"
)

// Each setting can come from the environment, and the error for an invalid value names the setting.
func TestOperatorsSetTheFailureDetector(t *testing.T) {
	load := func(env map[string]string) (Config, error) {
		c, set := DefaultConfig(), config.NewSet("nodedb")
		c.Configure(set)
		return c, set.Load("", func(name string) (string, bool) { v, ok := env[name]; return v, ok })
	}
	c, err := load(map[string]string{"NODEDB_SWIM_INTERVAL": "3s", "NODEDB_SWIM_TIMEOUT": "2s", "NODEDB_SWIM_GOSSIP_FANOUT": "5"})
	if err != nil || c.Interval != 3*time.Second || c.Timeout != 2*time.Second || c.GossipFanout != 5 {
		t.Errorf("got %+v, %v", c, err)
	}
	set := config.NewSet("nodedb")
	c.Configure(set)
	set.Flags().VisitAll(func(f *pflag.Flag) {
		value := "-1"
		if f.Value.Type() == "duration" {
			value = "-1s"
		}
		if _, err := load(map[string]string{config.EnvName(f.Name): value}); err == nil || !strings.Contains(err.Error(), f.Name+":") {
			t.Errorf("%s of %s: %v", f.Name, value, err)
		}
	})
	if _, err := load(map[string]string{"NODEDB_SWIM_INTERVAL": "300ms"}); err == nil || !strings.Contains(err.Error(), "swim-timeout: want 1ms to 299ms, got 500ms") {
		t.Errorf("a timeout longer than the interval: %v", err)
	}
}
