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

	mu       sync.Mutex            // guards the fields below. ServerList.rank takes it, so nothing may log under it
	subjects map[rpc.Target]string // of the listed servers
	removed  []func()              // ends the problems of servers that are no longer listed, until the next endRemoved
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

// remove stops the reports about a server. The caller must call endRemoved once it holds no lock.
func (d *dialReporter) remove(t rpc.Target) {
	if d == nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	subject := d.subjects[t]
	d.removed = append(d.removed, func() { d.problems.Report(dialProblem(t), subject, nil) })
	delete(d.subjects, t)
}

// endRemoved ends the problems of the removed servers, which may write to the log.
func (d *dialReporter) endRemoved() {
	if d == nil {
		return
	}
	d.mu.Lock()
	removed := d.removed
	d.removed = nil
	d.mu.Unlock()
	for _, end := range removed {
		end()
	}
}

// report takes the result of an attempt to connect.
func (d *dialReporter) report(t rpc.Target, err error) {
	subject, listed := d.subject(t)
	if !listed {
		return
	}
	d.problems.Report(dialProblem(t), subject, ExplainDialError(err))
	if _, listed := d.subject(t); !listed { // its removal may have come before the report
		d.problems.Report(dialProblem(t), subject, nil)
	}
}

func (d *dialReporter) subject(t rpc.Target) (_ string, listed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	subject, listed := d.subjects[t]
	return subject, listed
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
