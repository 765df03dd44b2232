package router

import (
	"fmt"
	"sync"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
)

// A dialReporter reports failing connections to the servers in the lists of all datacenters. It ignores other servers, because
// no later connection would end their problems. A nil dialReporter reports nothing.
type dialReporter struct {
	problems *problem.Tracker

	mu       sync.Mutex            // guards subjects, and is held during reports so that none follows a removal
	subjects map[rpc.Target]string // of the listed servers
}

func (d *dialReporter) add(t rpc.Target, name string) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, listed := d.subjects[t]; !listed {
		d.subjects[t] = name + " at " + t.Address
	}
}

// remove stops the reports about a server, and ends its problem.
func (d *dialReporter) remove(t rpc.Target) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.problems.Report(dialProblem(t), d.subjects[t], nil)
	delete(d.subjects, t)
}

// report takes the result of an attempt to connect.
func (d *dialReporter) report(t rpc.Target, err error) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if subject, listed := d.subjects[t]; listed {
		d.problems.Report(dialProblem(t), subject, ExplainDialError(err))
	}
}

func dialProblem(t rpc.Target) problem.Code {
	if t.Datacenter != "" {
		return problem.RemoteRPCFailed
	}
	return problem.RPCFailed
}

// ExplainDialError adds the usual causes to a connection error that names none. The result is for operators, not for callers.
func ExplainDialError(err error) error {
	switch tlsconfig.Classify(err) {
	case tlsconfig.TimedOut:
		return fmt.Errorf("%w (no response: a firewall may block the port, or the server is down or overloaded)", err)
	case tlsconfig.Closed:
		return fmt.Errorf("%w (the server closed the connection: TLS may be enabled on only one side, or "+
			"limits.rpc_max_conns_per_client is reached; see the server's log)", err)
	}
	return err
}
