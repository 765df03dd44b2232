//go:build e2e && linux

package production

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/manual"
	"lictor/internal/test/kit/proccluster"
)

// The addresses of the walkthrough. The servers are 10.0.0.1 to 10.0.0.3.
const (
	clientAddr     = "10.0.0.11"
	prometheusAddr = "10.0.0.20"
	adminAddr      = "10.0.0.100"
)

const repo = "../../../.."

// A site is the hosts of the production walkthrough, and its administrator's shell. Only one can exist at a time.
type site struct {
	hosts  map[string]*host // by address
	shell  *manual.Shell
	dir    string // the shell's working directory, which has lictor-cluster
	token  string // the management token
	caFile string

	hostsDir string // tells the ssh stand-in about the hosts
}

// startSite boots the hosts and runs the walkthrough.
func startSite(t *testing.T) *site {
	s := &site{hosts: map[string]*host{}, dir: t.TempDir(), hostsDir: t.TempDir()}
	startNetwork(t)
	for _, addr := range []string{"10.0.0.1", "10.0.0.2", "10.0.0.3", clientAddr, prometheusAddr} {
		s.addHost(t, addr)
	}
	buildPackage(t, proccluster.Binary(), s.dir)

	home := t.TempDir()
	proccluster.Must(t, os.Symlink(proccluster.Binary(), filepath.Join(home, "lictor")))
	standIns, err := filepath.Abs("testdata/admin")
	proccluster.Must(t, err)
	env := []string{"PATH=" + home + ":" + standIns + ":" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "TZ=UTC", "SITE_HOSTS=" + s.hostsDir}
	s.shell = manual.StartShell(t, proccluster.Command{Path: "bash", Dir: s.dir, Env: env}.Cmd(t.Context()), "")

	s.shell.RunPage(t, readPage(t, manual.ProductionPages()[0]))
	s.token, s.caFile = s.admin(t, "cat lictor-cluster/management.token"), filepath.Join(s.dir, "lictor-cluster/cli/ca.pem")
	return s
}

func readPage(t *testing.T, name string) *manual.Page {
	text, err := os.ReadFile(filepath.Join(repo, name))
	proccluster.Must(t, err)
	page, err := manual.Parse(name, string(text))
	proccluster.Must(t, err)
	return page
}

// buildPackage writes a Debian package of binary to dir. It has the files of the released package that an agent needs.
func buildPackage(t *testing.T, binary, dir string) {
	proccluster.Run(t, "testdata/package", repo+"/dist", binary, t.TempDir(), dir)
}

// addHost boots an empty host that the administrator can reach with ssh.
func (s *site) addHost(t *testing.T, addr string) *host {
	h := startHost(t, addr)
	s.hosts[addr] = h
	proccluster.Must(t, os.WriteFile(filepath.Join(s.hostsDir, addr), []byte(h.pid), 0o600))
	return h
}

// admin runs commands that must succeed in the administrator's shell, and returns their trimmed output.
func (s *site) admin(t *testing.T, commands string) string {
	t.Helper()
	output, ok := s.shell.Run(t, commands)
	if !ok {
		t.Fatalf("%s failed:\n%s", commands, output)
	}
	return strings.TrimSpace(output)
}

// api returns a client for the agent at addr. It has the management token, and trusts the CAs that are in caFile now.
func (s *site) api(t *testing.T, addr string) *proccluster.API {
	api, err := s.openAPI(addr)
	proccluster.Must(t, err)
	t.Cleanup(api.HTTP.CloseIdleConnections)
	return api
}

func (s *site) openAPI(addr string) (*proccluster.API, error) {
	pem, err := os.ReadFile(s.caFile)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return proccluster.NewAPI("https://"+addr+":8501", &tls.Config{RootCAs: roots}).WithToken(s.token), err
}

// leader waits until the client agent knows a leader that is running, and returns its host. To crash it, call agent().Kill().
func (s *site) leader(t *testing.T) *host {
	t.Helper()
	api := s.api(t, clientAddr)
	var leader *host
	proccluster.Eventually(t, "a leader is elected", func() error {
		var addr string
		if err := api.Call("GET", "/v1/status/leader", nil, &addr); err != nil {
			return err
		}
		addr, _, _ = strings.Cut(strings.Trim(addr, `"`), ":")
		if leader = s.hosts[addr]; leader == nil || !leader.agent().Running() {
			return errors.New("no running server is the leader")
		}
		return nil
	})
	return leader
}
