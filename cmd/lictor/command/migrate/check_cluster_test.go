package migrate

import (
	"slices"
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
