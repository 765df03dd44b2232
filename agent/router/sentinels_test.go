package router

import (
	"testing"

	"lictor/internal/foundation/reason"
)

func TestEachSentinelHasItsOwnReason(t *testing.T) {
	seen := map[reason.Kind]bool{"": true, reason.Other: true}
	for _, sentinel := range Sentinels {
		kind, _ := reason.Get(sentinel)
		if seen[kind] {
			t.Errorf("%q cannot be identified by its reason %q", sentinel, kind)
		}
		seen[kind] = true
	}
}
