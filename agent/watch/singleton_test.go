package watch

import (
	"maps"
	"strings"
	"testing"
)

func parseSingleton(extra map[string]any) (Definition, error) {
	parameters := map[string]any{"type": "key", "key": "k", "singleton": true, "handler": "alert"}
	maps.Copy(parameters, extra)
	return Parse(parameters)
}

func TestLockKey(t *testing.T) {
	const pinned = "lictor/watches/2523335d8dd94748ef22a00dd6bb5374" // agents of different releases must agree
	for _, c := range []struct {
		extra map[string]any
		same  bool
	}{
		{nil, true}, {map[string]any{"token": "t"}, true},
		{map[string]any{"key": "other"}, false}, {map[string]any{"handler": "page"}, false},
		{map[string]any{"datacenter": "dc2"}, false}, {map[string]any{"singleton_key": "mine"}, false},
	} {
		if d, err := parseSingleton(c.extra); err != nil || (d.LockKey() == pinned) != c.same {
			t.Errorf("%v: key %s, error %v", c.extra, d.LockKey(), err)
		}
	}
}

func TestInvalidSingleton(t *testing.T) {
	for want, extra := range map[string]map[string]any{
		"requires a singleton watch": {"singleton": false, "singleton_key": "x"},
		"cannot be stale":            {"stale": true},
		"its own lock key":           {"singleton_key": "k"},
		"must be a clean path":       {"singleton_key": "a//b"},
		"has its own result":         {"type": "agent_service", "key": nil, "service_id": "web"},
	} {
		if _, err := parseSingleton(extra); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", extra, err, want)
		}
	}
}

func TestSingletonDoesNotOverwriteOtherData(t *testing.T) {
	if err := new(Singleton).resume([]byte(`{"color": "blue"}`)); err == nil {
		t.Error("a foreign value was accepted as a checkpoint")
	}
}
