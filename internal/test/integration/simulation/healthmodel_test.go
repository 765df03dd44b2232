package simulation

import (
	"context"
	"net"
	"strings"
	"time"
)

// The health model predicts from guarantees 2 and 3 which instances discovery lists. It knows what was registered and what is really up,
// and reads nothing from the agents. healthsteps_test.go changes the model together with the cluster, and healthrun_test.go compares them.

const (
	modelInterval  = 5 * time.Second // of network checks and heartbeats
	modelTimeout   = time.Second
	modelTTL       = 8 * time.Second
	agentCheckLag  = modelTTL + propagationBound // also covers the interval and the timeout of a network check
	serverCheckLag = modelInterval + 2*modelTimeout + checkHandover + propagationBound
	deadAgentLag   = gossipBound + propagationBound
)

// A verdict says whether discovery must list an instance. The minimum of several verdicts is their conjunction.
type verdict int

const (
	mustBeAbsent verdict = iota
	undecided            // a bound has not passed yet, or the guarantees make an exception
	mustBeListed
)

// A condition is one requirement for an instance to be listed. The zero value has always been false.
type condition struct {
	holds   bool
	settles time.Time // when discovery must reflect holds
}

func (c *condition) set(holds bool, bound time.Duration) {
	if c.holds != holds {
		*c = condition{holds, time.Now().Add(bound)}
	}
}

func (c *condition) isSettled() bool { return !time.Now().Before(c.settles) }

// restartBound gives a change that has not settled its whole bound again.
func (c *condition) restartBound(bound time.Duration) {
	if !c.isSettled() {
		c.settles = time.Now().Add(bound)
	}
}

// verdict counts a failure only if it has settled by the given time.
func (c *condition) verdict(reported time.Time) verdict {
	switch {
	case c.holds && c.isSettled():
		return mustBeListed
	case !c.holds && !reported.Before(c.settles):
		return mustBeAbsent
	}
	return undecided
}

// A modelTarget is a port that TCP checks probe.
type modelTarget struct {
	address  string
	listener net.Listener // nil while it is down
	up       condition
}

// A modelToken is the token of a registration.
type modelToken struct {
	token
	deleted bool
	// refused means that the registration needs a write that the deleted token cannot make. It is excused until it is registered again.
	refused bool
}

// A modelHost is a catalog node: a client agent, or an external node whose checks the servers run.
type modelHost struct {
	name      string
	agent     *node // nil for an external node
	instances []*modelInstance

	running   condition
	failed    time.Time // when the latest outage began
	inService condition // it is not in maintenance mode

	disk      modelTarget // of the node check
	diskToken *modelToken // nil without a node check
	diskOK    condition   // there is no node check, or it passes

	heartbeatsEnded map[string]time.Time // by check ID in lower case
}

// reported returns the time until which the catalog is known to have the results of the host's checks.
func (h *modelHost) reported() time.Time {
	if h.running.holds && time.Since(h.running.settles) >= agentCheckLag-propagationBound {
		return time.Now()
	}
	return h.failed
}

func (h *modelHost) checkLag() time.Duration {
	if h.agent == nil {
		return serverCheckLag
	}
	return agentCheckLag
}

// verdict covers the node's own checks.
func (h *modelHost) verdict() verdict {
	disk := h.diskOK.verdict(h.reported())
	if h.diskToken != nil && h.diskToken.refused {
		disk = max(disk, undecided)
	}
	return min(h.running.verdict(time.Now()), h.inService.verdict(h.reported()), disk)
}

// mayGetHeartbeats reports whether a TTL check can be passing because of any instance's heartbeats. They name only the check, so a dead
// instance follows those of another one that has the same check ID.
func (h *modelHost) mayGetHeartbeats(checkID string) bool {
	for _, i := range h.instances {
		if i.stopHeartbeats != nil && strings.EqualFold(i.checkID, checkID) {
			return true
		}
	}
	return h.reported().Sub(h.heartbeatsEnded[strings.ToLower(checkID)]) < agentCheckLag
}

type sidecarKind int

const (
	noSidecar sidecarKind = iota
	sidecarWithDefaultChecks
	sidecarWithOwnCheck
	sidecarKinds
)

// A modelDefinition is the part of a registration that varies.
type modelDefinition struct {
	ttl            bool   // otherwise its check is a TCP check
	checkID        string // which other instances of the host may share
	sidecar        sidecarKind
	aliasesSidecar bool
	aliasOf        *modelInstance // an earlier instance of the host, or nil
}

// A modelInstance is an instance of the service "web", registered or not. Its address identifies it and its sidecar.
type modelInstance struct {
	modelDefinition
	host        *modelHost
	id, address string
	inFile      bool // otherwise it is registered through the API
	token       *modelToken

	application, proxy modelTarget
	stopHeartbeats     context.CancelFunc // nil while it sends none

	registered condition
	inService  condition // it is not in maintenance mode
	redefined  time.Time // when the latest change of its definition settles
}

// verdicts returns the verdict for DNS and ?passing, and that for /v1/health/connect.
func (i *modelInstance) verdicts() (service, mesh verdict) {
	registered := i.registered.verdict(i.host.reported())
	if registered == mustBeAbsent || i.host.running.verdict(time.Now()) == mustBeAbsent {
		return mustBeAbsent, mustBeAbsent
	}
	if i.token.refused || i.host.reported().Before(i.redefined) {
		return undecided, undecided
	}
	service = min(registered, i.host.verdict(), i.inService.verdict(i.host.reported()), i.checksVerdict())
	if i.sidecar == noSidecar {
		return service, mustBeAbsent
	}
	return service, min(service, i.proxy.up.verdict(i.host.reported()))
}

// checksVerdict covers the instance's own and alias checks.
func (i *modelInstance) checksVerdict() verdict {
	v := i.application.up.verdict(i.host.reported())
	if i.ttl && i.host.mayGetHeartbeats(i.checkID) {
		v = max(v, undecided)
	}
	if i.aliasesSidecar {
		v = min(v, i.proxy.up.verdict(i.host.reported()))
	}
	if i.aliasOf != nil {
		aliased, _ := i.aliasOf.verdicts()
		v = min(v, aliased)
	}
	return v
}
