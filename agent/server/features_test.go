package server

import (
	"strings"
	"testing"

	"lictor/internal/foundation/release"
)

func TestLastReleaseIsTheRunningOne(t *testing.T) {
	all := releases()
	if last := all[len(all)-1]; last.Version != release.Current {
		t.Errorf("the last release is %+v, want %s", last, release.Current)
	}
}

func TestNewReleasesNameOnlyExplicitFeatures(t *testing.T) {
	for _, r := range releases() {
		if !release.AtLeast("0.4.0", r.Version) && len(r.Automatic)+len(r.Unrecorded) > 0 {
			t.Errorf("%s has automatic or unrecorded features: make it Finalizable and check raftstore.FinalizedFor instead", r.Version)
		}
	}
}

// A feature or a finalization would end the rollback to the release that the patch corrects.
func TestPatchReleasesHaveNoFeatures(t *testing.T) {
	for _, r := range releases() {
		if !strings.HasSuffix(r.Version, ".0") && (r.Finalizable || len(r.Explicit) > 0) {
			t.Errorf("%s is a patch release, but changes replicated data", r.Version)
		}
	}
}

// A feature that moved to another release would be sent to servers that lack it, or withheld from a cluster that uses it.
func TestFeaturesOfPublishedReleasesNeverChange(t *testing.T) {
	published := []struct {
		previous, version string
		features          []string
	}{
		{"0.1.0", "0.2.0", []string{"kv-history", "named-ports", "peering", "shared-ca", "config-entries-v1", "proxy-fields"}},
		{"0.2.0", "0.3.0", []string{"drain", "checks", "quota", "session-checks", "timeline", "thresh", "kv-undo", "v0.3.0"}},
		{"0.3.0", "0.4.0", []string{
			"query-conditions", "vault-ca", "history-clock", "kv-bounds", "registrations", "txn-cleanup", "history-eviction", "ca-root-removal", "v0.4.0",
		}},
		{"0.4.0", "0.5.0", nil},
		{"0.5.0", "0.6.0", []string{"enrollment"}},
		{"0.6.0", "0.7.0", []string{"v0.7.0"}},
	}
	for i, want := range published {
		for _, name := range want.features {
			if releases().Supports(want.previous, name) || !releases().Supports(want.version, name) {
				t.Errorf("%s is not a feature of %s", name, want.version)
			}
		}
		r := releases()[i+1]
		count := len(r.Explicit) + len(r.Automatic) + len(r.Unrecorded)
		if r.Finalizable {
			count++
		}
		if count != len(want.features) {
			t.Errorf("%s has %d features, want %d", r.Version, count, len(want.features))
		}
	}
}
