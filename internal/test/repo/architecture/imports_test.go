package architecture

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// owners lists, by library, the only packages that may import it.
var owners = map[string]struct {
	packages []string
	reason   string
}{
	"github.com/hashicorp/raft":        {[]string{"raftstore", "raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/raft-wal":    {[]string{"raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/raft-boltdb": {[]string{"raftstore", "raftstore/storage"}, "other packages use state.Log"},
	"github.com/hashicorp/serf":        {[]string{"gossip", "gossip/broadcast", "gossip/membertable"}, "other packages use member events"},
	"github.com/hashicorp/memberlist": {[]string{"gossip", "gossip/broadcast", "gossip/validate", "internal/test/kit/gossipmsg"},
		"other packages use member events"},
	"github.com/miekg/dns": {[]string{"dnsserver", "internal/test/bench/limit", "internal/test/e2e/conformance"},
		"other packages never see DNS packets"},
	"github.com/minio/minio-go": {[]string{"internal/snapshot/backup", "internal/auth/awsiam"}, "other packages use snapshots and verified identities"},
	"google.golang.org/grpc": {[]string{"agent/dataplane", "health", "internal/consulwire/grpcapi", "internal/grpcserver", "internal/mesh/xds",
		"internal/test/kit/adsclient", "internal/test/kit/dataplaneclient", "internal/test/kit/meshapp", "internal/test/e2e/xds"}, "other packages use Lictor's own RPC"},
	"github.com/golang-jwt/jwt": {[]string{"internal/auth/jwt", "internal/test/kit/fakeoidc"}, "other packages use claims"},
	"golang.org/x/oauth2":       {[]string{"internal/auth/jwt"}, "other packages use claims"},
	"github.com/spf13/cobra":    {[]string{"cmd/lictor/cli"}, "only the command line has commands"},
	"github.com/hashicorp/consul": {[]string{"agent", "agent/dataplane", "docs/examples/go", "internal/test/kit/dataplaneclient"},
		"its modules are for tests, examples and the protocol of consul-dataplane"},
}

type listedPackage struct {
	ImportPath string
	Imports    []string
}

const module = "lictor/"

var listPackages = sync.OnceValues(func() ([]byte, error) {
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = "../../../.."
	return cmd.Output()
})

func packages(t *testing.T) []listedPackage {
	t.Helper()
	out, err := listPackages()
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
			if inModule && name == "internal/test/kit/fakenet" {
				t.Errorf("internal/test/kit/fakenet imports %s: it must import nothing from this module", dep)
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
