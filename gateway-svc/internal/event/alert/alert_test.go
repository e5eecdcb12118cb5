package alert

import "testing"

func TestEqualNumbersAreTheSameLabel(t *testing.T) {
	const labels = `{"a": 1.00, "b": [-0.50, 100, 20.0, 0.0], "c 1.0": "v\" 2.10\\", "d": 3.10}`
	const want = `{"a": 1, "b": [-0.5, 100, 20, 0], "c 1.0": "v\" 2.10\\", "d": 3.1}`
	if got := trimScales(labels); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
