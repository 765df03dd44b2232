package proccluster

import (
	"strings"

	"lictor/internal/foundation/consulversion"
)

// ConsulVersion returns the version of Consul that the agent's binary reports, or the zero Version.
func (a *Agent) ConsulVersion() consulversion.Version {
	output, _ := Command{Path: a.Path, Args: []string{"version"}}.Run() // a stand-in may lack the command
	return consulversion.Of(strings.TrimPrefix(output, "Consul "))
}

// PreferWAL gives a server the WAL log store if its binary has one, so that a benchmark compares Lictor with Consul's faster store.
func (a *Agent) PreferWAL() {
	if a.Settings["server"] == true && !a.ConsulVersion().Before(consulversion.Version{Major: 1, Minor: 15}) {
		a.Settings["raft_logstore"] = map[string]any{"backend": "wal"}
	}
}
