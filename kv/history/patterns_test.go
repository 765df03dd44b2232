package history

import (
	"strings"
	"testing"

	"lictor/internal/rpc"
)

func TestPrefixWithAPatternIsRefusedUnlessStored(t *testing.T) {
	r := newReplica(t)
	for prefix, advice := range map[string]string{"app/*": `use "app/"`, "*": `use "/"`} {
		pattern := setting(prefix, 5, "1h", 1<<20)
		if err := validate(r.DB().Read(), pattern); rpc.CodeOf(err) != rpc.Invalid || !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: got %v, want the advice %s", prefix, err, advice)
		}
		r.apply(enable(prefix, 3, 1<<20))
		if err := validate(r.DB().Read(), pattern); err != nil {
			t.Errorf("%s, stored: %v", prefix, err)
		}
	}
}
