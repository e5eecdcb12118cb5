package executor

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"nodedb.internal/services/rpc/rpcclient"
	"nodedb.internal/services/rpc/wire"
)

// When a block is lost with its gateway, the settings changed in it are undone as by a rollback. A
// successful COMMIT undoes only those of SET LOCAL.
func TestSettingsOfALostBlock(t *testing.T) {
	for _, c := range []struct {
		name  string
		ended []string // statements sent to the second gateway
		last  string   // expected response to the last of them
		want  string
	}{
		{"rollback at once", []string{"ROLLBACK"}, "ROLLBACK I", "datestyle=ISO, YMD my.own=before"},
		{"rollback after the error", []string{"SELECT 1", "ROLLBACK"}, "ROLLBACK I", "datestyle=ISO, YMD my.own=before"},
		{"commit", []string{"COMMIT"}, "40001 I", "datestyle=ISO, YMD my.own=before"},
		{"and chain", []string{"SELECT 1", "ROLLBACK AND CHAIN"}, "ROLLBACK T", "datestyle=ISO, YMD my.own=before"},
		{"the first gateway", nil, "", "datestyle=ISO, DMY my.own=after timezone=Asia/Tokyo"},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, other := newHarness(t), newHarness(t)
			k := h.client("a")
			last := ""
			ask := func(g *Gateway, text string) {
				t.Helper()
				session := k.session
				res, err := g.Execute(t.Context(), &rpcclient.GatewayRequest{Session: &session, SQL: text}, &printer{})
				if err != nil {
					t.Fatal(err)
				}
				last = fmt.Sprintf("%s %c", res.Tag, res.TxnStatus)
				if res.Err != nil {
					last = fmt.Sprintf("40001 %c", res.TxnStatus)
				}
				k.result(&printer{}, res)
				k.session.Changes, k.session.Block = res.Changes, rpcclient.NoBlock
				if res.TxnStatus != rpcclient.Idle {
					k.session.Block = rpcclient.ExplicitBlock
				}
			}
			for _, text := range []string{
				"SET datestyle = 'ISO, YMD'", "SET my.own = 'before'", "BEGIN", "SET datestyle = 'ISO, DMY'", "SET LOCAL my.own = 'local'",
				"SET timezone = 'Asia/Tokyo'", "SAVEPOINT s", "SET my.own = 'undone'", "ROLLBACK TO s", "SET my.own = 'after'", "SET LOCAL timezone = 'UTC'",
			} {
				ask(h.g, text)
			}
			for _, text := range c.ended {
				ask(other.g, text)
			}
			if c.ended == nil {
				ask(h.g, "COMMIT")
			} else if last != c.last {
				t.Errorf("got %s, want %s", last, c.last)
			}
			var got []string
			for _, n := range slices.Sorted(maps.Keys(k.session.Settings)) {
				got = append(got, n+"="+k.session.Settings[n])
			}
			if s := strings.Join(got, " "); s != c.want {
				t.Errorf("got %s, want %s", s, c.want)
			}
		})
	}
	changes := settingOutcomes([]settingChange{{"a", nil, new(string), true}, {"b", nil, new(string), false}})
	if len(changes) != 2 || changes[0].After != nil || changes[1].After == nil || changes[1].Before != nil {
		t.Errorf("got %+v", []wire.SettingChange(changes))
	}
}
