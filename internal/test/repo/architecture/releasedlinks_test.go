package architecture

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// releasedLinks are the pages and anchors under docs that releases name in messages, upgrade notes, charts and deployment files.
// Installed copies keep naming them, so add to this list and never remove from it. If the text moves, leave its heading with a link.
var releasedLinks = []string{
	"guides/applications.md",
	"guides/cluster-registration.md",
	"guides/cluster-registration.md#switch-existing-services-over",
	"guides/dns.md",
	"guides/external-services.md",
	"guides/prepared-queries.md",
	"guides/watch.md",
	"mesh/ca.md",
	"mesh/ca.md#moving-to-the-primarys-root",
	"mesh/ca.md#root-rotation",
	"mesh/ca.md#use-vault",
	"mesh/dataplane.md",
	"mesh/dataplane.md#when-pods-change-servers",
	"mesh/envoy.md#invalid-settings",
	"mesh/envoy.md#ports",
	"mesh/envoy.md#transparent-proxy",
	"mesh/envoy.md#versions",
	"mesh/extensions.md",
	"mesh/extensions.md#external-authorization",
	"mesh/extensions.md#lua",
	"mesh/overview.md",
	"mesh/overview.md#deny-a-path",
	"mesh/peering.md",
	"mesh/peering.md#turn-mesh-traffic-on-or-off",
	"mesh/proxy.md",
	"operations/backup.md#delete-a-temporary-management-token",
	"operations/backup.md#scheduled-backups",
	"operations/cluster-directory.md",
	"operations/consul-k8s.md",
	"operations/consul-k8s.md#migrate-a-running-statefulset",
	"operations/consul-k8s.md#peer-two-clusters",
	"operations/containers.md",
	"operations/datacenters.md#config-entries-that-consul-rejects",
	"operations/deployment.md",
	"operations/deployment.md#advertise-address",
	"operations/deployment.md#containers",
	"operations/deployment.md#result-cache",
	"operations/deployment.md#settings-that-must-agree",
	"operations/install.md",
	"operations/kubernetes.md",
	"operations/kubernetes.md#take-over-from-consul-k8s",
	"operations/kubernetes.md#without-helm",
	"operations/login.md",
	"operations/migrating.md",
	"operations/migrating.md#going-back-to-consul",
	"operations/migrating.md#migrate-with-an-outage",
	"operations/migrating.md#replace-a-client-agent",
	"operations/migrating.md#the-units-sandbox",
	"operations/monitoring.md#alerts",
	"operations/plain-cluster.md#add-a-server",
	"operations/plain-cluster.md#replace-a-server",
	"operations/production.md",
	"operations/rotation.md#client-certificates",
	"operations/runbook.md",
	"operations/runbook.md#a-replication-source-was-replaced",
	"operations/runbook.md#outage-recovery",
	"operations/runbook.md#replica-verification",
	"operations/runbook.md#the-agents-ca-expires",
	"operations/security.md#strict-permissions",
	"operations/servers.md#add-a-server",
	"operations/servers.md#replace-a-server",
	"operations/troubleshooting.md#a-server-has-stalled",
	"operations/troubleshooting.md#requests-wait-in-the-queue",
	"operations/troubleshooting.md#the-servers-are-overloaded",
	"operations/upgrade.md",
	"operations/upgrade.md#finalize",
	"operations/upgrade.md#older-agents",
	"operations/upgrade.md#roll-back",
	"operations/upgrade.md#what-ends-rollback",
	"operations/windows.md#run-as-a-service",
	"reference/api.md",
	"reference/ca.md#settings",
	"reference/cluster-registration.md#snapshot-restores",
	"reference/config.md",
	"reference/health.md#commands-that-hang",
	"reference/health.md#thresholds-and-deregistration",
	"reference/kubernetes-sync.md",
	"reference/kv-history.md#how-long-a-delete-can-be-undone",
	"reference/kv-history.md#keys-of-live-processes",
	"reference/metrics.md",
	"reference/metrics.md#names",
	"reference/migration.md#cluster-peerings",
	"reference/migration.md#consul-122-to-21",
	"reference/migration.md#federation-through-mesh-gateways",
	"reference/performance.md#large-changing-state",
	"reference/problems.md",
	"reference/quotas.md",
	"reference/quotas.md#size-quotas",
	"reference/quotas.md#token-quotas",
}

func TestLinksInReleasesResolve(t *testing.T) {
	pages := markdownPages(t, os.DirFS("../../../../docs"))
	for _, link := range releasedLinks {
		name, anchor, _ := strings.Cut(link, "#")
		if page, ok := pages[name]; !ok {
			t.Errorf("a release names docs/%s, but the page is missing", link)
		} else if anchor != "" && !slices.Contains(page.anchors, anchor) {
			t.Errorf("a release names docs/%s, but the page has no such heading", link)
		}
	}
}
