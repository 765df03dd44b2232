package server

import (
	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/health"
	"lictor/health/external"
	"lictor/raftstore"
)

// newClusterRegistration builds the service of cluster registration. Every server has it and the coordinator of external checks,
// whatever its own configuration, because it may become the leader.
func (s *Server) newClusterRegistration(entries *catalog.Service) *clusterreg.Service {
	log, checks := s.Log.With("module", "agent.checks"), &s.Settings.Checks
	return &clusterreg.Service{Log: entries.Log, Catalog: entries, Restores: clusterreg.NewRestores(),
		Duplicates: &clusterreg.Duplicates{DB: s.Raft.DB(), Logger: log},
		TTLs: clusterreg.NewTTLs(clusterreg.TTLConfig{Log: s.Raft, Logger: log, Metrics: s.Metrics, Members: s.directory.registrationMembers,
			OutputMaxSize: checks.OutputMaxSize, UpdateInterval: checks.UpdateInterval, DiscardOutput: s.discardsCheckOutput,
			DeregisterMin: s.Settings.Internal.DeregisterMin})}
}

// startExternalChecks runs this server's share of the external checks, if external_checks is enabled.
func (s *Server) startExternalChecks() {
	c, checks := &s.Settings.ServerChecks.External, &s.Settings.Checks
	if !c.Enabled {
		return
	}
	runner := external.NewRunner(external.Config{ServerID: s.NodeID, ServerName: s.Settings.Node.Name, DB: s.Raft.DB(), Caller: s,
		Log: s.Log.With("module", "agent.checks"), Metrics: s.Metrics,
		FollowsLog:      func() bool { return s.Raft.Decide(raftstore.UseChecks) == raftstore.Serve },
		AllowedNetworks: c.AllowedNetworks, Dial: s.DialCheck, AgentTLS: s.CheckTLS,
		Thresholds: health.Thresholds{SuccessBeforePassing: c.SuccessBeforePassing, FailuresBeforeWarning: c.FailuresBeforeWarning,
			FailuresBeforeCritical: c.FailuresBeforeCritical},
		OutputMaxSize: checks.OutputMaxSize, UpdateInterval: checks.UpdateInterval, DiscardOutput: s.discardsCheckOutput,
		DeregisterMin: s.Settings.Internal.DeregisterMin})
	s.Go(func() { runner.Run(s.Context) })
}

func (s *Server) discardsCheckOutput() bool { return s.Current().Checks.DiscardOutput }
