package migrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"lictor/catalog"
)

func TestInventoryFindsKubernetesSyncNodes(t *testing.T) {
	node := func(name, source string) tableRow {
		return tableRow{"nodes", &catalog.Node{Node: name, Meta: map[string]string{"external-source": source}}}
	}
	got := inventoryOf(t, node("k8s-sync", ""), node("renamed", "kubernetes"), node("lambdas", "aws")).kubernetesSyncNodes
	if !slices.Equal(got, []string{"k8s-sync", "renamed"}) {
		t.Errorf("got %q", got)
	}
}

func TestCheckPointsKubernetesSyncUsersToTheGuide(t *testing.T) {
	k := clusterCheck{checkReport: &checkReport{}}
	k.checkKubernetesSync(inventoryOf(t, tableRow{"nodes", &catalog.Node{Node: "other"}}))
	k.checkKubernetesSync(inventoryOf(t, tableRow{"nodes", &catalog.Node{Node: "k8s-sync"}}))
	if len(k.Blockers) != 0 || len(k.Warnings) != 1 || !strings.Contains(k.Warnings[0].Remedy, "docs/operations/kubernetes.md") {
		t.Errorf("got %+v, want one warning that names the guide", k.checkReport)
	}
	if text := fmt.Sprint(k.Warnings); strings.Contains(text, "untested") || !strings.Contains(text, "docs/operations/consul-k8s.md") {
		t.Errorf("got %s, want the page that says what was run", text)
	}
}
