package alert

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestTransitions(t *testing.T) {
	for _, c := range []struct {
		name string
		wait time.Duration
		// holds has a character for each minute, which is x if the condition holds. want has the first
		// letter of the state after it, in upper case if the transition is published.
		holds, want string
	}{
		{"without FOR a group fires at once and once", 0, "-xxx--", "-FffRr"},
		{"a group is pending until FOR has passed", 2 * time.Minute, "xxxx-", "ppFfR"},
		{"a short spike is forgotten", 2 * time.Minute, "xx-xxx", "pp-ppF"},
		{"a resolved group waits again", time.Minute, "xx-xx", "pFRpF"},
		{"a resolved group is forgotten after an hour", 0, "x" + strings.Repeat("-", 62), "FR" + strings.Repeat("r", 59) + "--"},
	} {
		stored, got := map[string]group{}, ""
		for minute, holds := range c.holds {
			holding, published := map[string]string{}, false
			if holds == 'x' {
				holding["a"] = "1"
			}
			for _, tr := range findTransitions(stored, holding, time.Unix(int64(60*minute), 0), c.wait) {
				if stored["a"], published = tr.after, tr.isPublished(); tr.after.state == "" {
					delete(stored, "a")
				}
			}
			letter := string(stored["a"].state + "-")[:1]
			if published {
				letter = strings.ToUpper(letter)
			}
			got += letter
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestResolvedGroupsMakeRoomForNewOnes(t *testing.T) {
	now, stored, holding := time.Unix(0, 0), map[string]group{}, map[string]string{}
	for i := range maxGroups {
		labels := strconv.Itoa(i)
		stored[labels] = group{labels: labels, state: Resolved, since: now}
	}
	holding["new"] = "1"
	if all := findTransitions(stored, holding, now, 0); len(all) != 2 || all[0].after.state != Firing || all[1].after.state != "" {
		t.Errorf("got %v, want one firing and one forgotten group", all)
	}
}
