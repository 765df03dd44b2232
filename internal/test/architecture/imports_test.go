package architecture

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// layers lists the packages from the bottom up. A package may import only those of earlier layers.
var layers = [][]string{
	{"docs/examples/go"}, // first, so that it can import nothing from this module
	{"internal/sys/*"},
	{"internal/reason", "internal/shorten", "internal/fanout", "internal/ctxmutex", "internal/ratelimit"},
	{"internal/textfile", "internal/retry", "internal/release", "internal/coalesce", "internal/keypath", "internal/inputlimit", "internal/msgpackcheck", "internal/view/gzipchunk"},
	{"internal/state", "internal/rpc", "internal/kvlock", "internal/telemetry", "internal/logging", "internal/tlsconfig", "internal/hclparse", "internal/snapshot/consulsnap"},
	{"internal/expiry"},
	{"internal/acl", "internal/atrest", "internal/filter", "internal/replicator", "internal/snapshot", "internal/view/rowset", "gossip/validate", "agent/watch", "cmd/lictor/client"},
	{"internal/auth/*", "internal/view/list", "internal/quota", "cmd/lictor/cli", "cmd/lictor/lock", "cmd/lictor/proxy"},
	{"raftstore/storage", "internal/auth"},
	{"raftstore", "internal/view"}, // below all data domains
	{"kv/revision", "raftstore/verify"},
	{"kv", "catalog", "catalog/coordinate", "gossip/userevent", "internal/acl/store", "internal/mesh/ca", "internal/snapshot/backup"},
	{"catalog/checkrule"},
	{"internal/quota/manager", "kv/replication", "kv/history", "catalog/summary", "catalog/timeline", "catalog/clusterreg", "internal/session", "internal/mesh/configentry", "internal/mesh/xds/validation"},
	{"catalog/preparedquery", "internal/peering", "internal/mesh/routebinding", "raftstore/autopilot", "internal/txn", "internal/mesh/serviceconfig", "internal/mesh/discoverychain", "internal/mesh/xds/authz", "internal/mesh/xds/accesslog"},
	{"gossip", "health", "internal/peering/stream", "internal/mesh/topology", "internal/schema", "internal/snapshot/consulexport"},
	{"internal/mesh/proxystate", "internal/grpcserver", "health/external", "internal/top", "agent/registry"},
	{"internal/mesh/xds/resources"},
	{"httpapi/*", "internal/consulwire"},
	{"httpapi", "internal/mesh/xds", "dnsserver", "internal/consulwire/*"},
	{"agent/config", "agent/remoteexec"},
	{"agent/local", "agent/audit", "agent/leafcert", "agent/token"},
	{"agent/router"},
	{"agent/autoconfig", "agent/client", "agent/federation"},
	{"agent/server"},
	{"agent"},
	{"cmd/lictor/container", "cmd/lictor/command/*"},
	{"cmd/lictor"},
}

// layerOf returns a package's position in layers, or -1.
func layerOf(name string) int {
	return slices.IndexFunc(layers, func(layer []string) bool {
		return slices.Contains(layer, name) || slices.Contains(layer, path.Dir(name)+"/*")
	})
}

// owners lists, by library, the only packages that may import it.
var owners = map[string]struct {
	packages []string
	reason   string
}{
	"github.com/hashicorp/raft":        {[]string{"raftstore", "raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/raft-wal":    {[]string{"raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/raft-boltdb": {[]string{"raftstore", "raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/serf":        {[]string{"gossip"}, "other packages use member events"},
	"github.com/hashicorp/memberlist":  {[]string{"gossip", "gossip/validate", "internal/test/gossipmsg"}, "other packages use member events"},
	"github.com/miekg/dns":             {[]string{"dnsserver", "internal/test/bench/limit", "internal/test/conformance"}, "other packages never see DNS packets"},
	"github.com/minio/minio-go":        {[]string{"internal/snapshot/backup", "internal/auth/awsiam"}, "other packages use snapshots and verified identities"},
	"google.golang.org/grpc":           {[]string{"health", "internal/consulwire/grpcapi", "internal/grpcserver", "internal/mesh/xds", "internal/test/adsclient", "internal/test/xds"}, "other packages use Lictor's own RPC"},
	"github.com/golang-jwt/jwt":        {[]string{"internal/auth/jwt", "internal/test/fakeoidc"}, "other packages use claims"},
	"golang.org/x/oauth2":              {[]string{"internal/auth/jwt"}, "other packages use claims"},
	"github.com/spf13/cobra":           {[]string{"cmd/lictor/cli"}, "only the command line has commands"},
	"github.com/hashicorp/consul":      {[]string{"docs/examples/go"}, "its modules are for tests and examples only"},
}

type listedPackage struct {
	ImportPath string
	Imports    []string
}

const module = "lictor/"

func packages(t *testing.T) []listedPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = "../../.."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []listedPackage
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listedPackage
		if err := d.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

func TestImportsFollowLayers(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		if strings.HasPrefix(name, "internal/test/") {
			continue
		}
		level := layerOf(name)
		if level < 0 {
			t.Errorf("%s is missing from layers", name)
		}
		for _, imported := range p.Imports {
			dep, inModule := strings.CutPrefix(imported, module)
			if inModule && !strings.HasPrefix(dep, "internal/test/") && layerOf(dep) >= level {
				t.Errorf("%s (layer %d) imports %s (layer %d): declare what it needs as an interface of its own", name, level, dep, layerOf(dep))
			}
			if dep == "agent/local" && name != "agent" {
				t.Errorf("%s imports agent/local, which is for agent alone: declare the few methods it needs", name)
			}
		}
	}
}

// Only tests may import packages under internal/test. Package fakenet must import nothing from this module, so that the tests of
// any package can use it without an import cycle.
func TestProductionCodeImportsNoTestPackages(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		for _, imported := range p.Imports {
			dep, inModule := strings.CutPrefix(imported, module)
			if strings.HasPrefix(dep, "internal/test/") && inModule && !strings.HasPrefix(name, "internal/test/") {
				t.Errorf("%s imports %s, which is for tests", name, dep)
			}
			if inModule && name == "internal/test/fakenet" {
				t.Errorf("internal/test/fakenet imports %s: it must import nothing from this module", dep)
			}
		}
	}
}

func TestOnlyOwnersImportLibraries(t *testing.T) {
	for _, p := range packages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		for _, imported := range p.Imports {
			for library, rule := range owners {
				if imported != library && !strings.HasPrefix(imported, library+"/") {
					continue
				}
				allowed := false
				for _, owner := range rule.packages {
					allowed = allowed || name == owner
				}
				if !allowed {
					t.Errorf("%s imports %s, which only %v may import: %s", name, imported, rule.packages, rule.reason)
				}
			}
		}
	}
}

// genericNames are package names that do not describe a purpose.
var genericNames = []string{"util", "utils", "common", "helpers", "helper", "lib", "base", "misc", "types", "models", "structs"}

func TestNoGenericPackageNames(t *testing.T) {
	for _, p := range packages(t) {
		last := p.ImportPath[strings.LastIndexByte(p.ImportPath, '/')+1:]
		for _, name := range genericNames {
			if last == name {
				t.Errorf("%s: package name is too generic", p.ImportPath)
			}
		}
	}
}
