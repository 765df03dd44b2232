//go:build e2e && linux

package mistakes

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// An object is a JSON object.
type object = map[string]any

// A site is the network of one row: a bridge, and the hosts on it.
type site struct {
	t            *testing.T
	bridge       *namespace
	dir          string
	certificates map[string]int // how many of each authority and kind exist
}

func newSite(t *testing.T) *site {
	s := &site{t: t, bridge: newNamespace(t), dir: t.TempDir(), certificates: map[string]int{}}
	s.bridge.sh("ip link add lan up type bridge")
	return s
}

// certificate returns the settings ca_file, cert_file and key_file for a new certificate of dc1. The kind is "server" or "client".
// An authority is created when its name is first used. The flags are those of "tls cert create".
func (s *site) certificate(authority, kind string, flags ...string) object {
	s.t.Helper()
	dir := filepath.Join(s.dir, authority)
	run := func(args ...string) {
		_, err := proccluster.Command{Path: proccluster.Binary(), Args: args, Dir: dir}.Run()
		proccluster.Must(s.t, err)
	}
	if os.Mkdir(dir, 0o700) == nil {
		run("tls", "ca", "create")
	}
	run(append([]string{"tls", "cert", "create", "-" + kind}, flags...)...)
	name := filepath.Join(dir, fmt.Sprintf("dc1-%s-consul-%d", kind, s.certificates[authority+"/"+kind]))
	s.certificates[authority+"/"+kind]++
	return object{"ca_file": filepath.Join(dir, "consul-agent-ca.pem"), "cert_file": name + ".pem", "key_file": name + "-key.pem"}
}

// rpcTLS returns the settings for mutual TLS between agents, with the files of certificate.
func rpcTLS(files object) object {
	return object{"tls": object{"defaults": files,
		"internal_rpc": object{"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}}}
}

// A namespace is a network namespace.
type namespace struct {
	t    *testing.T
	file *os.File
	path string
}

func newNamespace(t *testing.T) *namespace {
	t.Helper()
	command := proccluster.Command{Path: "unshare", Args: []string{"--net", "sh", "-ec", "ip link set lo up; echo ready; exec sleep infinity"}}
	holder := proccluster.StartProcess(t, "namespace", command)
	proccluster.Must(t, holder.WaitLog("ready"))
	n := &namespace{t: t, path: fmt.Sprintf("/proc/%d/ns/net", holder.PID())}
	var err error
	n.file, err = os.Open(n.path)
	proccluster.Must(t, err)
	t.Cleanup(func() { n.file.Close() })
	return n
}

// sh runs shell commands in the namespace, and returns their output.
func (n *namespace) sh(commands ...string) string {
	n.t.Helper()
	return proccluster.Run(n.t, "nsenter", "--net="+n.path, "sh", "-ec", strings.Join(commands, "\n"))
}

// drop discards the packets from other hosts that match an iptables rule such as "-p tcp --dport 8300", until undo is called.
func (n *namespace) drop(rule string) (undo func()) {
	n.t.Helper()
	n.sh("iptables -w -A INPUT -i eth0 " + rule + " -j DROP")
	return func() { n.sh("iptables -w -D INPUT -i eth0 " + rule + " -j DROP") }
}

// dial connects from the namespace to an IP address and port.
func (n *namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = wansim.InNamespace(n.file, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// serve responds with "hello" to every HTTP request, until the test ends.
func (n *namespace) serve(address string) {
	n.t.Helper()
	var listener net.Listener
	proccluster.Must(n.t, wansim.InNamespace(n.file, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "hello") })}
	go server.Serve(listener) // returns after Close
	n.t.Cleanup(func() { server.Close() })
}
