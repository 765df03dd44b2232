package raftstore

import (
	"slices"

	"github.com/hashicorp/raft"

	"lictor/raftstore/storage"
)

// Reasons for a failed probe. They are label values of a metric.
const (
	reasonNetwork = "network" // no timely response on a new connection
	reasonDisk    = "disk"    // see ProbeReport.SlowDisk
)

// probeStreak is how many consecutive probes make a server degraded or healthy.
const probeStreak = 3

// A peerHealth summarizes the recent probes of one server. A server with mediocre results is neither degraded nor healthy.
type peerHealth struct {
	failures int    // consecutive failed probes
	reason   string // why the last probe failed, or ""
	prompt   int    // consecutive prompt responses in which the server could lead
	report   ProbeReport
	address  string // that the last probe went to
	err      error  // of the last probe
}

// after adds the result of a probe.
func (h peerHealth) after(report ProbeReport, prompt bool, err error) peerHealth {
	report.Padding = nil
	switch {
	case err != nil:
		return peerHealth{failures: h.failures + 1, reason: reasonNetwork}
	case report.SlowDisk:
		return peerHealth{failures: h.failures + 1, reason: reasonDisk, report: report}
	case prompt && report.CanLead:
		return peerHealth{prompt: h.prompt + 1, report: report}
	}
	return peerHealth{report: report}
}

func (h peerHealth) isDegraded() bool { return h.failures >= probeStreak }

func (h peerHealth) isHealthy() bool { return h.prompt >= probeStreak }

// A peerView holds the health of the servers in the last round of probes, by ID. It is immutable.
type peerView map[string]peerHealth

func (v peerView) healthy() (ids []string) {
	for id, h := range v {
		if h.isHealthy() {
			ids = append(ids, id)
		}
	}
	return ids
}

// degraded returns the reason for each degraded server, by ID.
func (v peerView) degraded() map[string]string {
	reasons := map[string]string{}
	for id, h := range v {
		if h.isDegraded() {
			reasons[id] = h.reason
		}
	}
	return reasons
}

// reported returns the reason if most servers report that a server is degraded, and otherwise "".
func (v peerView) reported(id string) (reason string) {
	majority := 0
	for _, h := range v {
		switch r := h.report.Degraded[id]; {
		case r != "":
			majority, reason = majority+1, max(reason, r)
		case h.failures > 0 || h.report.CanLead || len(h.report.Healthy) > 0: // a server that has not been probed yet reports nothing
			majority--
		}
	}
	if majority <= 0 {
		return ""
	}
	return reason
}

// suspects reports whether the last probe of a server failed, here or repeatedly at another server.
func (v peerView) suspects(id string) bool {
	for _, h := range v {
		if h.report.Degraded[id] != "" {
			return true
		}
	}
	return v[id].failures > 0
}

// outperforms reports whether self, the owner of the view, would be a better leader than another server. That takes a quorum of voters,
// including self, in which all find the other server degraded, and self and each of the rest find each other healthy.
func (v peerView) outperforms(self, other string, members *storage.Membership) bool {
	if !v[other].isDegraded() || !members.IsVoter(raft.ServerID(self)) {
		return false
	}
	agreeing := 1
	for _, id := range members.Voters {
		if h := v[string(id)]; h.isHealthy() && h.report.Degraded[other] != "" && slices.Contains(h.report.Healthy, self) {
			agreeing++
		}
	}
	return agreeing >= members.Quorum()
}
