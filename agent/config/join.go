package config

import (
	"context"
	"net"
	"strconv"
	"strings"
	"time"

	"lictor/internal/foundation/abandon"
)

// Join configures how the agent joins and leaves the cluster.
type Join struct {
	RetryJoin        []string      `config:"retry_join" debug:"RetryJoinLAN"`                               // addresses to join at startup and after outages
	RetryInterval    time.Duration `config:"retry_interval" debug:"RetryJoinIntervalLAN"`                   // interval between join attempts; the first retries are faster
	RetryMax         int           `config:"retry_max" debug:"RetryJoinMaxAttemptsLAN"`                     // startup join attempts before the agent exits; 0 means unlimited
	RejoinAfterLeave bool          `config:"rejoin_after_leave" debug:"RejoinAfterLeave"`                   // rejoin at startup even after a graceful leave
	LeaveOnTerminate bool          `config:"leave_on_terminate" debug:"LeaveOnTerm"`                        // leave the cluster on SIGTERM; defaults to true on clients, false on servers
	SkipLeaveOnInt   bool          `config:"skip_leave_on_interrupt" debug:"SkipLeaveOnInt"`                // do not leave on SIGINT; defaults to false on clients, true on servers
	ReconnectTimeout time.Duration `config:"reconnect_timeout" debug:"ReconnectTimeoutLAN"`                 // time before a failed member is reaped
	AdvertiseTimeout time.Duration `config:"advertise_reconnect_timeout" debug:"AdvertiseReconnectTimeout"` // time before other members reap this agent after it fails; also shortens how long a client agent that left stays listed, down to 20s
}

func defaultJoin() Join {
	return Join{RetryInterval: 30 * time.Second, ReconnectTimeout: 72 * time.Hour, LeaveOnTerminate: true}
}

// complete sets the leave defaults, which differ between servers and clients, and validates the other keys.
func (j *Join) complete(r *report, server bool) {
	if !r.isSet("leave_on_terminate") {
		j.LeaveOnTerminate = !server
	}
	if !r.isSet("skip_leave_on_interrupt") {
		j.SkipLeaveOnInt = server
	}
	checkReconnect(r, "reconnect_timeout", j.ReconnectTimeout)
	j.RetryJoin = joinAddresses(r, "retry_join", j.RetryJoin)
}

// pathSearchStep begins the error of a search that hangs.
const pathSearchStep = "its program was not found in PATH"

// NewPathSearch returns a value for Options.PathSearch. Its timeout is short, because a warning must not hold up a start or a reload.
func NewPathSearch() *abandon.Runner { return &abandon.Runner{Timeout: 2 * time.Second} }

// joinAddresses expands templates and drops empty entries. An unusable entry is only a warning, because another entry may work.
func joinAddresses(r *report, key string, texts []string) []string {
	var all []string
	for _, text := range texts {
		found, err := []string{text}, error(nil)
		switch {
		case IsCloudAutoJoin(text):
			if _, err := abandon.Do(context.Background(), r.pathSearch, pathSearchStep, DiscoverPrograms); err != nil {
				r.warn("%s uses cloud auto-join, but %s", key, err) // omit the query, which may contain secrets
			}
		case strings.Contains(text, "{{"):
			if found, err = evaluate(text); err != nil {
				r.warn("%s: %v", key, err)
			}
		case strings.TrimSpace(text) == "":
			r.warn("%s has an empty address, which cannot be joined", key)
			found = nil
		}
		all = append(all, found...)
	}
	for _, address := range all {
		_, port, err := net.SplitHostPort(address)
		if n, parseErr := strconv.ParseUint(port, 10, 16); err == nil && !IsCloudAutoJoin(address) && (parseErr != nil || n == 0) {
			r.warn("%s: %q has no port from 1 to 65535, and cannot be joined", key, address)
		}
	}
	return all
}

// shortReconnect is a typical time to repair a host.
const shortReconnect = 8 * time.Hour

// checkReconnect warns about a timeout so short that failed members may be reaped before an operator notices.
func checkReconnect(r *report, key string, d time.Duration) {
	if d < shortReconnect && r.isSet(key) {
		r.warn("%s is %s: failed members and their services are reaped after this short timeout", key, d)
	}
}
