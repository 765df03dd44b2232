package upgradesteps

import "lictor/internal/test/kit/proccluster"

// intentionDefaultCase adds a server that denies calls by default. The step gives the first server that setting too.
func intentionDefaultCase() Case {
	const deny = `default_intention_policy = "deny"`
	addServer := func(s *Scene) {
		second := proccluster.NewAgent(s.t, "replica", object{"server": true, "read_replica": true, "retry_join": []string{s.server.Addr("serf_lan")},
			"primary_datacenter": "dc1", "connect": object{"enabled": true}})
		second.Path, second.Dir, second.HCL = s.server.Path, second.WorkDir, deny
		proccluster.Must(s.t, second.Start())
		proccluster.Must(s.t, second.WaitReady())
	}
	restartServer := func(s *Scene) {
		proccluster.Must(s.t, s.server.Stop())
		proccluster.Must(s.t, s.server.RestartWith(s.server.Path))
		proccluster.Must(s.t, s.server.WaitReady())
	}
	isDenied := func(s *Scene) { s.await("/v1/connect/intentions/check?source=web&destination=api", `"Allowed":false`) }
	return Case{Note: "server-intention-default", Blocker: "servers that allow calls", fixedConfig: deny, setUp: addServer, step: restartServer, verify: isDenied}
}
