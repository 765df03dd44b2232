package local

import (
	"testing"
	"time"

	"lictor/catalog"
)

func TestFullSyncRepairsCheckOutput(t *testing.T) {
	for _, deferred := range []bool{false, true} {
		c := &check{row: &catalog.Check{CheckID: "c", Output: "current"}}
		if deferred { // check_update_interval has not passed yet
			c.outputTimer = &time.Timer{}
		}
		tab := &table{checks: map[string]*check{"c": c}, dirty: map[key]struct{}{}}
		tab.compareCheck(c, &catalog.Check{CheckID: "c", Output: "outdated"})
		if _, dirty := tab.dirty[key{checkKind, "c"}]; dirty == deferred {
			t.Errorf("with output deferred = %t, the check needs a sync = %t", deferred, dirty)
		}
	}
}
