package preflight

import (
	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
)

// largeDeletesNote is a step of both an upgrade and a migration.
func largeDeletesNote() Note {
	return Note{ID: "large-deletes", Area: programs, When: Before, Risk: Refusal, applies: ifLargeStore,
		Text: "If a program deletes more than 250,000 keys in one request, or more than 20,000 that have KV history, " +
			"it may exceed [a limit](docs/reference/api.md#input-limits). " +
			"So may a purge, or a change of the history's settings, that concerns more than 125,000 revisions. " +
			"Make it use longer prefixes in separate requests."}
}

// ifLargeStore leaves a note to the operator if the datacenter has enough keys or revisions to exceed a limit on their removal.
func ifLargeStore(k *Cluster) ([]string, error) {
	const maxRevisions, minRevisionBytes = 125_000, 256
	settings, err := Get[[]struct {
		Usage struct{ Bytes, HeldBytes int64 }
	}](k, "/v1/kv-history/settings", nil)
	if apiclient.NotFound(err) || reason.Is(err, reason.NeedsLictor) { // the agent or its servers run Consul
		err = nil
	}
	var bytes int64
	for _, s := range settings {
		bytes += s.Usage.Bytes + s.Usage.HeldBytes
	}
	switch {
	case err != nil || bytes > maxRevisions*minRevisionBytes:
		return ifUsed(true, nil)
	case len(settings) > 0:
		return ifKeys(20_001)(k)
	}
	return ifKeys(250_001)(k)
}
