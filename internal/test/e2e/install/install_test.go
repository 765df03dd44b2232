//go:build e2e

package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// shell runs scripts in a temporary directory outside the checkout. They get the variables REPO, DIST and ARCH.
type shell struct {
	*testing.T
	dir, repo string
}

func newShell(t *testing.T) shell {
	repo, err := filepath.Abs("../../../..")
	if err != nil {
		t.Fatal(err)
	}
	return shell{t, t.TempDir(), repo}
}

func (s shell) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", script)
	cmd.Dir = s.dir
	cmd.Env = append(cmd.Environ(), "REPO="+s.repo, "DIST="+s.repo+"/bin/dist", "ARCH="+runtime.GOARCH, "MAKEFLAGS=", "TZ=UTC", "LC_ALL=C")
	return cmd
}

func (s shell) run(script string) string {
	s.Helper()
	out, err := s.command(script).CombinedOutput()
	if err != nil {
		s.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s shell) expect(script, want string) {
	s.Helper()
	if got := s.run(script); got != want {
		s.Errorf("%s:\n got %q\nwant %q", script, got, want)
	}
}

// checkStamp checks that the binary reports the commit and date of the checkout.
func (s shell) checkStamp(binary string) {
	s.Helper()
	commit := s.run(`git -C "$REPO" rev-parse HEAD`)
	date := s.run(`git -C "$REPO" log -1 --date=format-local:%FT%TZ --format=%cd`)
	s.expect(binary+" version | sed -n 2,3p", "Revision "+commit[:8]+"\nBuild Date "+date)
}

// checkAutoJoinHelper checks that lictor-discover in dir runs, and that lictor finds it. It runs no query.
func (s shell) checkAutoJoinHelper(dir string) {
	s.Helper()
	s.expect(dir+`/lictor-discover -help | grep -cE 'provider: +"(aws|azure|gce|k8s)"'`, "4")
	s.run(`echo 'data_dir = "data" bind_addr = "127.0.0.1" retry_join = ["provider=none"]' >join.hcl`)
	if out := s.run("PATH= " + dir + "/lictor validate join.hcl"); strings.Contains(out, "auto-join") {
		s.Errorf("lictor does not find the helper: %s", out)
	}
}

// checkDiscovery starts an agent, registers a service and resolves it by DNS.
func (s shell) checkDiscovery(binary, flags string) {
	s.Helper()
	p := testport.ReserveN(s, 4)
	script := s.command(fmt.Sprintf(`exec %s agent %s -node=test -data-dir=data \
		-hcl='ports { http=%d dns=%d server=%d serf_lan=%d serf_wan=-1 grpc=-1 grpc_tls=-1 }'`, binary, flags, p[0], p[1], p[2], p[3]))
	agent := proccluster.StartProcess(s, "agent", proccluster.Command{Path: script.Path, Args: script.Args[1:], Env: script.Env, Dir: script.Dir})
	defer agent.Kill()
	proccluster.Eventually(s, "the service is registered", func() error {
		return s.command(fmt.Sprintf("%s services register -http-addr=127.0.0.1:%d -name=web -address=127.0.0.7", binary, p[0])).Run()
	})
	proccluster.Eventually(s, "DNS has the service", proccluster.True(func() bool {
		r, err := dns.Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA), fmt.Sprint("127.0.0.1:", p[1]))
		return err == nil && len(r.Answer) == 1 && dns.Field(r.Answer[0], 1) == "127.0.0.7"
	}))
}

func TestChecksums(t *testing.T) {
	s := newShell(t)
	s.expect(`cd "$DIST"; sha256sum -c SHA256SUMS | cut -d: -f1`, s.run(`ls "$DIST" | grep -v SHA256SUMS`))
}

func TestArchives(t *testing.T) {
	platforms := strings.Fields(os.Getenv("PLATFORMS"))
	if len(platforms) == 0 {
		t.Fatal("PLATFORMS is empty: run make e2e SUITE=dist")
	}
	for _, platform := range platforms {
		s := newShell(t)
		goos, arch, _ := strings.Cut(platform, "/")
		unpack, binary := `tar -xf "$DIST"/*_%s_%s.tar.gz`, "*/lictor"
		if goos == "windows" {
			unpack, binary = `unzip "$DIST"/*_%s_%s.zip`, "*/lictor.exe"
		}
		s.run(fmt.Sprintf(unpack, goos, arch) + "; test -s */LICENSE; test -s */docs/README.md; test -s */dist/monitoring/dashboard.json")
		s.expect("go version -m "+binary+" | grep -oE 'GO(ARCH|OS)=.*'", "GOARCH="+arch+"\nGOOS="+goos)
		s.run(`grep -q '^===== github.com/hashicorp/go-discover@' */THIRD_PARTY_LICENSES`)
		if slices.Contains(strings.Fields(os.Getenv("DISCOVER_PLATFORMS")), platform) {
			s.expect("go version -m */lictor-discover* | grep -oE 'GO(ARCH|OS)=.*'", "GOARCH="+arch+"\nGOOS="+goos)
		}
		if goos == "linux" {
			s.expect("go version -m */lictor-k8s | grep -oE 'GO(ARCH|OS)=.*'", "GOARCH="+arch+"\nGOOS=linux")
		}
		if goos == runtime.GOOS && arch == runtime.GOARCH {
			s.checkStamp(binary)
		}
	}
}

func TestChartHasTheReleaseVersion(t *testing.T) {
	s := newShell(t)
	s.run(`tar -xf "$DIST"/lictor-*.tgz; test -s lictor/values.schema.json; test -s lictor/templates/server.yaml`)
	s.run(`version=$(basename "$DIST"/lictor-*.tgz .tgz); version=${version#lictor-}
		grep -Fx "version: $version" lictor/Chart.yaml; grep -Fx "appVersion: \"$version\"" lictor/Chart.yaml`)
}

func TestUnpackedDeb(t *testing.T) {
	s := newShell(t)
	s.run(`dpkg-deb -x "$DIST"/lictor_*_$ARCH.deb .; test ! -e usr/bin/consul; dpkg-deb -x "$DIST"/lictor-consul_*.deb .`)
	s.checkStamp("usr/bin/consul")
	s.checkAutoJoinHelper("usr/bin")
	s.run(`grep -q "Mozilla Public License" usr/share/doc/lictor/THIRD_PARTY_LICENSES`)
	s.run(`zgrep recurse usr/share/man/man1/lictor-kv-get.1.gz; test -s usr/share/man/man1/consul.1.gz`)
	s.run(`for name in lictor consul; do . usr/share/bash-completion/completions/$name; complete -p $name; done`)
	s.expect(`grep -o '/usr[a-z/]*lictor' usr/lib/systemd/system/lictor.service | uniq`, "/usr/bin/lictor")
	// dpkg prompts if an edited conffile differs between two packages, so this one must stay the only one, and never change.
	s.expect(`dpkg-deb -I "$DIST"/lictor_*_$ARCH.deb conffiles | sed 's,^/,,' | xargs md5sum`,
		"660c1960f0c3a3710ac5d1162a033c0a  etc/needrestart/conf.d/50-lictor-package.conf")
	s.run(`sed 's/^#\([a-z]\)/\1/' usr/share/lictor/0-defaults.hcl >etc/lictor.d/0-defaults.hcl`) // Enable the single-server example.
	s.checkDiscovery("usr/bin/lictor", "-config-dir=etc/lictor.d")
}

func TestInstallFromClone(t *testing.T) {
	s := newShell(t)
	const variables, binary = ` DESTDIR="$PWD/dest dir" PREFIX=/opt/l`, "dest*/opt/l/bin/lictor"
	s.run(`git clone --depth=1 "file://$REPO" src; make -C src install VERSION=9.8.7` + variables + "; make -C src clean")
	s.checkStamp(binary)
	s.checkAutoJoinHelper("dest*/opt/l/bin")
	s.expect(binary+" version | sed -n 1p", "Consul v1.21.4 (compatible; this is Lictor v9.8.7)")
	s.run(`cd dest*/opt/l; grep ^ExecStart=/opt/l/bin/lictor lib/systemd/system/lictor.service; ls share/man/man1/lictor.1; touch bin/other`)
	s.checkDiscovery(binary, "-server -bootstrap-expect=1 -bind=127.0.0.1")
	s.run("make -C src uninstall" + variables)
	s.expect("find dest* ! -type d", "dest dir/opt/l/bin/other")
}

func TestBuildFromSourceArchive(t *testing.T) {
	s := newShell(t)
	s.run(`git -C "$REPO" archive HEAD | tar -x; go build -ldflags=-s ./cmd/lictor`)
	s.checkStamp("./lictor")
	if out := s.run("./lictor version"); !regexp.MustCompile(`Lictor v\d+\.\d+\.\d+`).MatchString(out) {
		t.Errorf("no version in %q", out)
	}
}
