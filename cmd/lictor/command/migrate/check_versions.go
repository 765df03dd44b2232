package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/xds/resources"
)

// checkVersions reports the members whose Consul version is unsupported, or was never run with Lictor.
func (k *clusterCheck) checkVersions() {
	var old, unknown []string
	untested := map[string][]string{} // by version
	for _, name := range slices.Sorted(maps.Keys(k.members)) {
		switch v := consulversion.Of(k.members[name].Tags["build"]); {
		case v.IsZero() || v.TooNew():
			unknown = append(unknown, name)
		case v.TooOld():
			old = append(old, name)
		case !v.WasRun():
			untested[v.String()] = append(untested[v.String()], name)
		}
	}
	const rehearse = "Rehearse the migration on a copy of the cluster."
	oldest, newest := consulversion.Oldest.String(), consulversion.Newest.String()
	reportNames(k.block, old, "Agents run a Consul version before "+oldest, "Upgrade them to a version from "+oldest+" to "+newest+".")
	reportNames(k.warn, unknown, "Agents run an unknown Consul version or one after "+newest, rehearse)
	for _, version := range slices.Sorted(maps.Keys(untested)) {
		reportNames(k.warn, untested[version], "Agents run Consul "+version+", which was never run with Lictor",
			rehearse+" These versions were run: "+strings.Join(consulversion.RunVersions(), ", ")+".")
	}
}

// checkEnvoyVersions judges the proxies by the versions that their agent supports, because no API reports what they run.
func (r *checkReport) checkEnvoyVersions(supported []string) {
	var series []resources.Series
	for _, version := range supported {
		var minor resources.Series
		if _, err := fmt.Sscanf(version, "1.%d", &minor); err == nil {
			series = append(series, minor)
		}
	}
	subject := "The agent supports Envoy " + strings.Join(supported, ", ")
	if len(series) == 0 {
		subject = "The agent does not report its Envoy versions"
	}
	switch {
	case len(series) == 0 || slices.Min(series) < resources.Oldest:
		r.warn(fmt.Sprintf("%s. Lictor refuses Envoy before %s, which then gets no new endpoints, intentions or certificates.", subject, resources.Oldest),
			fmt.Sprintf("Run envoy --version on each node. Restart such a proxy with Envoy %s or later as soon as you replace its agent.", resources.Recommended))
	case slices.Max(series) < resources.Recommended:
		r.warn(subject+". Lictor serves these versions with limits.",
			fmt.Sprintf("Replace each agent first, then upgrade its proxies to Envoy %s or later. See docs/mesh/envoy.md#versions.", resources.Recommended))
	}
}

// checkAutoCertGRPC reports a gRPC port that can have TLS only because of the agent's version. The configuration's own warning covers
// certificates that are set for gRPC.
func (k *clusterCheck) checkAutoCertGRPC(agent consulversion.Version) {
	c := k.config
	if c == nil || agent.Has(consulversion.GRPCTLSPort) || !c.AutoCert() || c.TLS.GRPC.UseAutoCert {
		return
	}
	if ports := c.Network.Ports; ports.GRPC > 0 && ports.HTTPS > 0 {
		k.warn(fmt.Sprintf("Consul %s can serve TLS on ports.grpc with the agent's automatic certificate, but Lictor serves plaintext there.", agent),
			"If proxies connect with TLS, give Lictor that port as ports.grpc_tls, and set tls.grpc.use_auto_cert.")
	}
}
