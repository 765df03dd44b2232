//go:build e2e && linux

package calendar

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"strconv"
	"testing"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// A namespace has its own network, mounts and host name until the test ends.
type namespace struct {
	t       *testing.T
	pid     string // of the process that holds it open
	network *os.File
}

// newNamespace creates a namespace, and runs a shell script in it.
func newNamespace(t *testing.T, name, script string) *namespace {
	t.Helper()
	args := []string{"--net", "--mount", "--uts", "sh", "-ec", "ip link set lo up\n" + script + "\necho ready; exec sleep infinity"}
	holder := proccluster.StartProcess(t, "the namespace of "+name, proccluster.Command{Path: "unshare", Args: args})
	proccluster.Must(t, holder.WaitLog("ready"))
	network, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", holder.PID()))
	proccluster.Must(t, err)
	t.Cleanup(func() { network.Close() })
	return &namespace{t, strconv.Itoa(holder.PID()), network}
}

// ip runs the ip command in the namespace.
func (n *namespace) ip(args string) {
	n.t.Helper()
	proccluster.Run(n.t, "nsenter", "--target", n.pid, "--net", "sh", "-c", "ip "+args)
}

// dial connects from the namespace to an IP address and port.
func (n *namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = wansim.InNamespace(n.network, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// serve responds with text to every HTTP request, until the test ends.
func (n *namespace) serve(address, text string) {
	n.t.Helper()
	var listener net.Listener
	proccluster.Must(n.t, wansim.InNamespace(n.network, func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}))
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) })}
	go server.Serve(listener) // returns after Close
	n.t.Cleanup(func() { server.Close() })
}
