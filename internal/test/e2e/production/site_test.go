//go:build e2e && linux

package production

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"slices"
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

// serversName is the DNS name of all servers.
const serversName = "lictor.example.com"

// A site is the hosts of the production walkthrough, and its administrator's shell. Only one can exist at a time.
type site struct {
	hosts  map[string]*host // by address
	shell  *manual.Shell
	dir    string // the shell's working directory
	token  string // the management token
	caFile string // empty in a cluster without TLS

	cli       string // the administrator's lictor, a symbolic link
	newShell  func() *manual.Shell
	hostSetup string // commands that prepare each shell on a host
	hostsDir  string // tells the ssh stand-in about the hosts
	hostsFile string // /etc/hosts of the administrator and of every host
}

// startSite boots the hosts and runs the walkthrough.
func startSite(t *testing.T) *site {
	s := bootSite(t, proccluster.Binary())
	s.shell.RunPage(t, readPage(t, "production.md"))
	s.readCredentials(t)
	return s
}

// bootSite boots empty hosts, and gives the administrator binary and its package.
func bootSite(t *testing.T, binary string) *site {
	home := t.TempDir()
	s := &site{hosts: map[string]*host{}, dir: t.TempDir(), cli: filepath.Join(home, "lictor"), hostsDir: t.TempDir(), hostsFile: filepath.Join(home, "hosts")}
	startNetwork(t)
	servers := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}
	s.setDNS(t, servers...)
	proccluster.Run(t, "mount", "--bind", s.hostsFile, "/etc/hosts") // in the mount namespace of TestMain
	t.Cleanup(func() { proccluster.Run(t, "umount", "--lazy", "/etc/hosts") })
	s.addHosts(t, append(servers, clientAddr, prometheusAddr)...)
	s.download(t, binary)

	standIns, err := filepath.Abs("testdata/admin")
	proccluster.Must(t, err)
	env := []string{"PATH=" + home + ":" + standIns + ":" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home, "TZ=UTC", "SITE_HOSTS=" + s.hostsDir}
	s.newShell = func() *manual.Shell {
		shell := manual.StartShell(t, proccluster.Command{Path: "bash", Dir: s.dir, Env: env}.Cmd(t.Context()), "")
		shell.Hosts = func(t testing.TB, name string) []*manual.Shell {
			var shells []*manual.Shell
			for _, addr := range s.addresses(name) {
				ssh := proccluster.Command{Path: filepath.Join(standIns, "ssh"), Args: []string{addr, "bash"}, Dir: s.hosts[addr].path("/var/home"), Env: env}
				shells = append(shells, manual.StartShell(t, ssh.Cmd(t.Context()), s.hostSetup))
			}
			return shells
		}
		return shell
	}
	s.shell = s.newShell()
	return s
}

// addresses returns the hosts that a name in a page's directive stands for, in order.
func (s *site) addresses(name string) []string {
	var addrs []string
	for addr, h := range s.hosts {
		role, _, _ := strings.Cut(hostName(addr), "-")
		if name == addr || (name == role+"s" && h.agent().Running()) {
			addrs = append(addrs, addr)
		}
	}
	slices.Sort(addrs)
	return addrs
}

// download replaces the administrator's lictor and package.
func (s *site) download(t *testing.T, binary string) {
	packages, _ := filepath.Glob(filepath.Join(s.dir, "*.deb")) // the pattern is valid
	for _, file := range append(packages, s.cli) {
		proccluster.Must(t, os.RemoveAll(file))
	}
	proccluster.Must(t, os.Symlink(binary, s.cli))
	buildPackage(t, binary, s.dir)
}

// setDNS points serversName at the servers.
func (s *site) setDNS(t *testing.T, servers ...string) {
	records := "127.0.0.1 localhost\n10.0.0.12 client-2.hosts.example.com\n"
	for _, addr := range servers {
		records += addr + " " + serversName + "\n"
	}
	proccluster.Must(t, os.WriteFile(s.hostsFile, []byte(records), 0o644))
	proccluster.Must(t, os.Chmod(s.hostsFile, 0o644))
}

// readCredentials takes the management token and the CA file from the administrator's shell. No load may be running.
func (s *site) readCredentials(t *testing.T) {
	s.token, s.caFile = s.admin(t, `echo "$CONSUL_HTTP_TOKEN"`), s.admin(t, `echo "$CONSUL_CACERT"`)
}

// readPage parses a page in docs/operations. It takes pairs of old and new text, to follow the page for another host.
func readPage(t *testing.T, name string, pairs ...string) *manual.Page {
	name = "docs/operations/" + name
	text, err := os.ReadFile(filepath.Join(repo, name))
	proccluster.Must(t, err)
	page, err := manual.Parse(name, with(string(text), pairs...))
	proccluster.Must(t, err)
	return page
}

// buildPackage writes a Debian package of binary to dir. It has the files of the released package that an agent needs.
func buildPackage(t *testing.T, binary, dir string) {
	proccluster.Run(t, "testdata/package", repo+"/dist", binary, t.TempDir(), dir)
}

// addHosts boots empty hosts that the administrator can reach with ssh.
func (s *site) addHosts(t *testing.T, addrs ...string) {
	for _, addr := range addrs {
		s.hosts[addr] = startHost(t, addr, s.hostsFile)
		proccluster.Must(t, os.WriteFile(filepath.Join(s.hostsDir, addr), []byte(s.hosts[addr].pid), 0o600))
	}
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
	if s.caFile == "" {
		return proccluster.NewAPI("http://"+addr+":8500", nil).WithToken(s.token), nil
	}
	return newAPI(addr, s.caFile, s.token)
}

func newAPI(addr, caFile, token string) (*proccluster.API, error) {
	pem, err := os.ReadFile(caFile)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return proccluster.NewAPI("https://"+addr+":8501", &tls.Config{RootCAs: roots}).WithToken(token), err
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
