package join

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

// previousSubject names the source Previous in problems. That of RetryJoin is Config.Key.
const previousSubject = "members from before the restart"

// defaultPorts names the ports that get mistaken for a gossip port.
var defaultPorts = map[int]string{8300: "server RPC", 8301: "LAN gossip", 8302: "WAN gossip", 8500: "the HTTP API", 8501: "the HTTPS API",
	8502: "gRPC", 8503: "gRPC", 8600: "DNS"}

// wrongPort describes the first address that has the default port of another protocol, or returns nil. A join there fails with a
// misleading error, such as one about encryption. Members can have different gossip ports, so the pool's default is never wrong.
func wrongPort(addresses []string, own netip.AddrPort, lan bool) error {
	standard := 8302
	if lan {
		standard = 8301
	}
	for _, address := range addresses {
		i := strings.LastIndexByte(address, ':')
		port, _ := strconv.Atoi(address[i+1:])
		if protocol := defaultPorts[port]; i >= 0 && protocol != "" && port != standard && port != int(own.Port()) {
			return fmt.Errorf("%s has the default port of %s, but this agent's gossip port is %d", address, protocol, own.Port())
		}
	}
	return nil
}

func (l *Loop) isLAN() bool {
	_, lan := l.cfg.Goal.(LANGoal)
	return lan
}

// isAlone reports whether the agent lacks a server, or in the WAN pool another datacenter. Unlike Goal.Unmet, it has no side effects.
func (l *Loop) isAlone() bool {
	if goal, lan := l.cfg.Goal.(LANGoal); lan {
		return goal.isAlone()
	}
	return len(ClusterIdentities(l.cfg.Pool.Servers())) <= 1
}

// aloneCode returns the problem of an agent that is alone.
func (l *Loop) aloneCode() problem.Code {
	if l.isLAN() {
		return problem.JoinFailed
	}
	return problem.WANJoinFailed
}

// report reports a failed attempt. Only an agent that is alone has not joined, and a server without a quorum
// has no_leader instead: neither a stale address nor a stopped peer must pass for the cause of a lost quorum.
func (l *Loop) report(subject string, err error, details ...any) {
	code, other := problem.JoinIncomplete, l.aloneCode()
	goal, lan := l.cfg.Goal.(LANGoal)
	alone := l.isAlone()
	if (alone && !goal.lacksQuorum()) || (!lan && l.sources[RetryJoin].joined) {
		code, other = other, code
	}
	l.cfg.Problems.Report(other, subject, nil)
	l.cfg.Problems.Report(code, subject, err, details...)
	if alone {
		retry.Wake(l.alone)
	}
}

// reportFailure reports a failed attempt of RetryJoin.
func (l *Loop) reportFailure(addresses []string, err error) {
	err = errors.Join(wrongPort(addresses, l.cfg.Pool.Addr(), l.isLAN()), err)
	l.report(l.cfg.Key, err, "addresses", addresses)
}

func (l *Loop) reportSuccess() {
	l.cfg.Problems.Report(l.aloneCode(), l.cfg.Key, nil)
	l.cfg.Problems.Report(problem.JoinIncomplete, l.cfg.Key, nil)
}

// reportRejoin reports a failed attempt of Previous, if the agent is alone and has no other addresses.
func (l *Loop) reportRejoin() {
	err := l.cfg.Pool.RejoinError()
	if err == nil || !l.isLAN() || len(l.cfg.Addresses()) > 0 || !l.isAlone() {
		return
	}
	l.report(previousSubject, err)
	retry.Wake(l.alone) // even if an agent has just joined, because only watchAlone ends this problem
}

// watchAlone ends the problems of a lone agent when another agent joins it, which can be long before its next attempt.
// It runs until ctx ends.
func (l *Loop) watchAlone(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.alone:
		}
		for l.active(ctx) && l.isAlone() {
			retry.Wait(ctx, nil, l.cfg.Tick.Next(checkInterval))
		}
		l.cfg.Problems.Report(l.aloneCode(), l.cfg.Key, nil)
		l.cfg.Problems.Report(l.aloneCode(), previousSubject, nil)
		l.cfg.Problems.Report(problem.JoinIncomplete, previousSubject, nil)
	}
}
