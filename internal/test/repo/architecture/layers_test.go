package architecture

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// A layer is a set of packages, each with its subpackages. Where several entries match a package, the longest one decides.
type layer struct {
	name     string
	packages []string
}

// layers lists the layers from the bottom up. A package may import its own layer and those below it.
var layers = []layer{
	{"Foundation", []string{"internal/foundation"}},
	{"Core", []string{
		"internal/acl", "internal/auth", "internal/expiry", "internal/filter", "internal/quota", "internal/replicator", "internal/rpc",
		"internal/snapshot", "internal/state", "internal/view", "raftstore",
	}},
	{"Domains", []string{
		"catalog", "gossip", "health", "internal/acl/store", "internal/mesh", "internal/peering", "internal/quota/manager",
		"internal/schema", "internal/session", "internal/snapshot/backup", "internal/snapshot/consulexport", "internal/top", "internal/txn",
		"internal/enrollment", "internal/federationstate", "internal/registry", "internal/wanroute", "kv", "raftstore/autopilot",
	}},
	{"Protocols", []string{
		"dnsserver", "httpapi", "internal/consulwire", "internal/grpcserver", "internal/mesh/proxystate", "internal/mesh/xds", "internal/peering/stream",
		"internal/apiclient", "internal/proxy",
	}},
	{"Agent", []string{"agent"}},
	{"Commands", []string{"cmd", "dist/monitoring", "docs/examples"}},
}

// restrictions narrows what some packages may import. Each entry applies to subpackages too.
var restrictions = []struct {
	packages []string
	highest  string   // the highest layer that they may import
	also     []string // exceptions
	reason   string
}{
	{[]string{"cmd/lictor/cli", "internal/apiclient", "cmd/lictor/lock", "agent/watch"}, "Foundation",
		[]string{"internal/apiclient"}, "it uses only the HTTP API"},
	{[]string{"internal/proxy"}, "Foundation",
		[]string{"internal/apiclient", "internal/proxy", "catalog", "internal/mesh/configentry", "internal/mesh/discoverychain", "internal/mesh/re2"},
		"it uses only the HTTP API and the types and syntax of its responses"},
	{[]string{"kv"}, "Core", []string{"kv"}, "sessions and transactions connect KV to the catalog"},
	{[]string{"catalog"}, "Core", []string{"catalog", "internal/session"}, "other domains build on the catalog"},
	{[]string{"docs/examples"}, "", nil, "examples use only public clients"},
}

// unrestricted is exempt from the restriction of its parent: it does not run in the proxy.
const unrestricted = "internal/proxy/proxycheck"

func within(name, parent string) bool { return name == parent || strings.HasPrefix(name, parent+"/") }

func withinAny(name string, parents []string) bool {
	return slices.ContainsFunc(parents, func(parent string) bool { return within(name, parent) })
}

// layerOf returns the position of a package's layer, or -1.
func layerOf(name string) int {
	position, longest := -1, 0
	for i, l := range layers {
		for _, parent := range l.packages {
			if within(name, parent) && len(parent) > longest {
				position, longest = i, len(parent)
			}
		}
	}
	return position
}

func TestImportsFollowLayers(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		if within(name, "internal/test") {
			continue
		}
		if layerOf(name) < 0 {
			t.Errorf("%s is missing from layers", name)
			continue
		}
		for _, imported := range p.Imports {
			if dep, inModule := strings.CutPrefix(imported, module); inModule {
				checkImport(t, name, dep)
			}
		}
	}
}

func checkImport(t *testing.T, name, dep string) {
	if from, to := layerOf(name), layerOf(dep); to > from {
		t.Errorf("%s (%s) imports %s (%s): declare what it needs as an interface of its own", name, layers[from].name, dep, layers[to].name)
	}
	for _, r := range restrictions {
		highest := slices.IndexFunc(layers, func(l layer) bool { return l.name == r.highest })
		if name != unrestricted && withinAny(name, r.packages) && layerOf(dep) > highest && !withinAny(dep, r.also) {
			t.Errorf("%s may not import %s: %s", name, dep, r.reason)
		}
	}
	if within(name, "httpapi") && within(dep, "agent") {
		t.Errorf("%s imports %s: httpapi imports nothing from agent, whatever the layer", name, dep)
	}
	if dep == "internal/apiclient" && layers[layerOf(name)].name != "Commands" && !within(name, "internal/proxy") {
		t.Errorf("%s imports apiclient: the agent reads its views, not its own HTTP API", name)
	}
	if dep == "agent/local" && name != "agent" {
		t.Errorf("%s imports agent/local, which is for agent alone: declare the few methods it needs", name)
	}
}

func TestManualShowsTheLayers(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range layers {
		_, section, _ := strings.Cut(string(page), "\n| **"+l.name+"**")
		section, _, _ = strings.Cut(section, "\n| **")
		section, _, _ = strings.Cut(section, "\n\n")
		for _, name := range l.packages {
			if !strings.Contains(section, "`"+strings.TrimPrefix(name, "internal/")+"`") {
				t.Errorf("architecture.md does not list %s under %s", name, l.name)
			}
		}
	}
}
