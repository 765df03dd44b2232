//go:build e2e && linux

package gatewayfederation

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// An object is a JSON object.
type object = map[string]any

// serials numbers the WAN addresses and interfaces of all tests, which share one bridge.
var serials atomic.Int32

// names numbers the policies and services that need a new name.
var names atomic.Int32

func TestMain(m *testing.M) {
	if err := prepareNetwork(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=gateway-federation", err)
	}
	os.Exit(m.Run())
}

// prepareNetwork creates the WAN, which is a bridge.
func prepareNetwork() error {
	if err := proccluster.EnableLoopback(); err != nil {
		return err
	}
	_, err := proccluster.Command{Path: "ip", Args: strings.Fields("link add wan up type bridge")}.Run()
	return err
}

// A namespace is a network namespace.
type namespace struct {
	file *os.File
	path string
}

func newNamespace(t testing.TB) *namespace {
	t.Helper()
	command := proccluster.Command{Path: "unshare", Args: []string{"--net", "sh", "-c", "echo ready; exec sleep infinity"}}
	holder := proccluster.StartProcess(t, "namespace", command)
	proccluster.Must(t, holder.WaitLog("ready"))
	n := &namespace{path: fmt.Sprintf("/proc/%d/ns/net", holder.PID())}
	var err error
	n.file, err = os.Open(n.path)
	proccluster.Must(t, err)
	t.Cleanup(func() { n.file.Close() })
	n.run(t, "ip link set lo up")
	return n
}

// wrapper is the proccluster.Command.Wrapper of a program in the namespace.
func (n *namespace) wrapper() []string { return []string{"nsenter", "--net=" + n.path} }

// run runs shell commands in the namespace, and returns their output.
func (n *namespace) run(t testing.TB, commands ...string) string {
	t.Helper()
	return proccluster.Run(t, "nsenter", "--net="+n.path, "sh", "-ec", strings.Join(commands, "\n"))
}

// link connects two namespaces by an interface named lan, and gives each its addresses.
func (n *namespace) link(t testing.TB, addresses []string, other *namespace, otherAddress string) {
	t.Helper()
	commands := []string{"ip link add lan up type veth peer name lan netns " + other.path}
	for _, address := range addresses {
		commands = append(commands, "ip address add "+address+"/24 dev lan")
	}
	n.run(t, commands...)
	other.run(t, "ip address add "+otherAddress+"/24 dev lan", "ip link set lan up")
}

// joinWAN connects the namespace to the WAN behind a firewall, and returns its address there.
func (n *namespace) joinWAN(t testing.TB) string {
	t.Helper()
	port := fmt.Sprint("port", serials.Add(1))
	proccluster.Run(t, "ip", "link", "add", port, "up", "master", "wan", "type", "veth", "peer", "name", "wan", "netns", n.path)
	n.run(t, "ip link set wan up",
		"iptables -w -A INPUT -i wan -m conntrack --ctstate ESTABLISHED -j ACCEPT",
		"iptables -w -A INPUT -i wan -p tcp --dport "+gatewayPort+" -j ACCEPT",
		"iptables -w -A INPUT -i wan -j DROP",
		"iptables -w -t nat -A POSTROUTING -o wan -j MASQUERADE")
	return n.newWANAddress(t)
}

// newWANAddress replaces the namespace's address in the WAN. Packets to the former address are lost.
func (n *namespace) newWANAddress(t testing.TB) string {
	t.Helper()
	address := fmt.Sprint("198.18.0.", serials.Add(1))
	n.run(t, "ip -4 address flush dev wan", "ip address add "+address+"/24 dev wan")
	return address
}

// dial connects from the namespace to an IP address and port.
func (n *namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = wansim.InNamespace(n.file, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// api returns a client whose connections start in the namespace.
func (n *namespace) api(url string) *proccluster.API {
	api := proccluster.NewAPI(url, nil)
	api.HTTP.Transport.(*http.Transport).DialContext = n.dial
	return api
}

// serve responds with a text to every HTTP request, until the test ends.
func (n *namespace) serve(t testing.TB, address, text string) {
	t.Helper()
	var listener net.Listener
	proccluster.Must(t, wansim.InNamespace(n.file, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) })}
	go server.Serve(listener) // returns after Close
	t.Cleanup(func() { server.Close() })
}

// withHostsFile returns a wrapper that also replaces /etc/hosts for the program.
func withHostsFile(wrapper []string, file string) []string {
	return append(wrapper, "unshare", "--mount", "sh", "-ec", `mount --bind "$0" /etc/hosts; exec "$@"`, file)
}
