package server

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/agent/router"
	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/state"
)

// A voterStatus holds the error of an unreachable voter. It is zero for the others.
type voterStatus struct {
	id, name string
	err      error
}

// Stats returns the agent statistics that explain a missing leader. Unlike Describe, it needs agent:read.
func (q *quorumStatus) Stats() map[string]string {
	text, voters := q.status()
	stats := map[string]string{"no_leader": text}
	if voters == nil {
		return stats
	}
	var failures []string
	var doubtful []gossip.Member // unreachable, but alive according to gossip, which notices failures late
	running, servers := 0, q.lan.OnePerID(q.lan.Servers())
	for _, v := range voters {
		if v.err != nil {
			failures = append(failures, fmt.Sprintf("%s: %q", v.name, router.ExplainDialError(v.err)))
		}
		if v.err == nil || failedTLS(v.err) {
			running++
		} else if i := slices.IndexFunc(servers, func(m gossip.Member) bool { return m.Meta.ID == v.id && router.IsLiveServer(m) }); i >= 0 {
			doubtful = append(doubtful, servers[i])
		}
	}
	responding := q.lan.Responding(doubtful)
	for _, m := range doubtful {
		if responding[m.Name] {
			running++
		}
	}
	stats["voter_errors"], stats["quorum_running"] = strings.Join(failures, " | "), strconv.FormatBool(running > len(voters)/2)
	return stats
}

// failedTLS reports whether either side refused a TLS handshake, which shows that the other server runs.
func failedTLS(err error) bool {
	f := tlsconfig.Classify(err)
	return f == tlsconfig.PeerAlert || f == tlsconfig.Untrusted || f == tlsconfig.WrongName
}

// noLeaderInterval is how often a missing leader is reported.
const noLeaderInterval = 5 * time.Second

// reportNoLeader reports the times without a leader until the agent stops.
func (s *Server) reportNoLeader() {
	for last := time.Now(); ; { // when there was a leader
		changed := s.Router.Servers.Changed()
		var err error
		if _, known := s.leader(); known {
			last = time.Now()
		} else if err = state.ErrNoLeader; time.Since(last) > 2*noLeaderInterval { // an election needs no poll of the voters
			err = s.Quorum.noLeaderError()
		}
		s.Problems.Report(problem.NoLeader, "", err)
		if !retry.Wait(s.Context, changed, s.Routing.Tick.Next(noLeaderInterval)) {
			return
		}
	}
}
