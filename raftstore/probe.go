package raftstore

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o probe_gen.go -tests=false -io=false

// ProbeMethod tests whether a server can be reached, and returns its view of the other servers.
var ProbeMethod = rpc.Method[ProbeRequest, ProbeReport]{Name: "Raft.Probe", AnyServer: true, Idempotent: true, ServersOnly: true,
	ReadOnly: true, BeforeRestore: true}

// ProbeRequest is the request of ProbeMethod.
type ProbeRequest struct {
	Padding []byte `msg:"Padding,allownil"`
}

// A ProbeReport is the response of ProbeMethod.
type ProbeReport struct {
	SlowDisk bool              // log writes fail, or repeatedly take longer than slowWrite
	CanLead  bool              // the disk is fast and the server is not resyncing
	Healthy  []string          `msg:"Healthy,allownil"`  // IDs of the servers that respond promptly to this one, and can lead
	Degraded map[string]string `msg:"Degraded,allownil"` // by ID: why this server's probes of another one fail
	Time     int64             // the server's clock in Unix milliseconds
	Padding  []byte            `msg:"Padding,allownil"`
}

const (
	// probePadding is the size of a probe in each direction. It exceeds a jumbo frame, so that a link that loses large packets fails it.
	probePadding = 10 << 10

	// The gap between these keeps servers with similar disks from replacing each other.
	slowWrite = time.Second
	fastWrite = slowWrite / 2
)

// Probe serves ProbeMethod. It requires no ACL permission, and does not wait for Raft or the disk.
func (s *Service) Probe(context.Context, acl.Authorizer, *ProbeRequest) (ProbeReport, error) {
	report := s.Node.probeReport()
	report.Padding, report.Time = make([]byte, probePadding), time.Now().UnixMilli()
	return report, nil
}

func (n *Node) probeReport() ProbeReport {
	worst, sustained := n.store.Disk.Latency()
	failing := n.disk.canLead() != nil
	view := n.monitor.view()
	return ProbeReport{SlowDisk: failing || sustained >= slowWrite, CanLead: !failing && worst < fastWrite && !n.LogStats().Resyncing,
		Healthy: view.healthy(), Degraded: view.degraded()}
}

// maxClockSkew is the largest difference between two servers' clocks that is not reported.
const maxClockSkew = 30 * time.Second

// compareClocks returns an error if ProbeReport.Time is more than maxClockSkew outside the probe's round trip.
func compareClocks(reported int64, sent, received time.Time) error {
	if reported == 0 {
		return nil
	}
	theirs := time.UnixMilli(reported)
	if ahead := theirs.Sub(received); ahead > maxClockSkew {
		return fmt.Errorf("its clock is %s ahead of this server's", ahead.Round(time.Second))
	}
	if behind := sent.Sub(theirs); behind > maxClockSkew {
		return fmt.Errorf("its clock is %s behind this server's", behind.Round(time.Second))
	}
	return nil
}
