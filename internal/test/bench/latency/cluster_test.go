//go:build bench && linux

package latency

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

const rootToken = "00000000-0000-4000-8000-000000000001"

// startCluster starts three servers and a client agent with TLS and ACLs, each on its own host. Their data is in memory.
func startCluster(b *testing.B, binary string) *proccluster.Cluster {
	disk, certs := proccluster.SmallDisk(b, "4g"), b.TempDir()
	for _, args := range []string{"tls ca create", "tls cert create -server", "tls cert create -client"} {
		_, err := proccluster.Command{Path: binary, Args: strings.Fields(args), Dir: certs}.Run()
		proccluster.Must(b, err)
	}
	c := proccluster.New(b, proccluster.Config{Servers: 3, Clients: 1, Binary: binary, Settings: object{
		"log_level": "warn", "encrypt": "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=",
		"acl": object{"enabled": true, "default_policy": "deny", "tokens": object{"initial_management": rootToken, "default": rootToken}},
	}})
	var sites [][]wansim.Host
	for i, a := range c.Agents() {
		prefix := filepath.Join(certs, "dc1-server-consul-0")
		if a == c.Client(0) {
			prefix = filepath.Join(certs, "dc1-client-consul-0")
		}
		a.Set(object{"data_dir": filepath.Join(disk, a.Name), "tls": object{"internal_rpc": object{
			"ca_file": filepath.Join(certs, "consul-agent-ca.pem"), "cert_file": prefix + ".pem", "key_file": prefix + "-key.pem",
			"verify_incoming": true, "verify_outgoing": true, "verify_server_hostname": true}}})
		a.PreferWAL()
		sites = append(sites, []wansim.Host{newHost(b, a, fmt.Sprint("10.0.0.", i+1))})
	}
	network := wansim.New(b, sites...)
	for i := range sites {
		for j := range i {
			network.SetLink(i+1, j+1, wansim.Link{Delay: roundTrip / 2})
		}
	}
	c.Start()
	return c
}

// newHost puts an agent that has not started, and its API client, into a new network namespace.
func newHost(b *testing.B, a *proccluster.Agent, address string) wansim.Host {
	holder := proccluster.StartProcess(b, "namespace", proccluster.Command{Path: "unshare", Args: []string{"--net", "sh", "-ec",
		"ip link set lo up; ip address add " + address + "/32 dev lo; echo ready; exec sleep infinity"}})
	proccluster.Must(b, holder.WaitLog("ready"))
	path := fmt.Sprintf("/proc/%d/ns/net", holder.PID())
	namespace, err := os.Open(path)
	proccluster.Must(b, err)
	b.Cleanup(func() { namespace.Close() })
	a.Wrapper, a.Settings["bind_addr"] = []string{"nsenter", "--net=" + path}, address
	a.HTTP.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, target string) (conn net.Conn, err error) {
		err = wansim.InNamespace(namespace, func() error {
			conn, err = new(net.Dialer).DialContext(ctx, network, target)
			return err
		})
		return conn, err
	}
	return wansim.Host{Address: address, Namespace: path}
}
