//go:build e2e

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/wansim"
)

// TestNetworkCapture checks that a cluster configured by `lictor init` sends no data, tokens or node names in plaintext.
func TestNetworkCapture(t *testing.T) {
	c := newSecureCluster(t)
	stopCapture := c.capture(t)
	if c.hosts[0].run("bash", "-c", "echo in plaintext >/dev/udp/"+c.hosts[1].address+"/9") != nil {
		t.Fatal("failed to send the plaintext control packet")
	}
	for _, a := range c.agents {
		proccluster.Must(t, a.Start())
	}
	c.bootstrap(t)
	secrets := []string{c.token}
	for i, name := range secureNodeNames {
		var token struct{ SecretID string }
		if err := json.Unmarshal([]byte(c.lictor(t, i, "acl", "token", "create", "-format=json", "-node-identity="+name+":dc1")), &token); err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, token.SecretID)
		c.lictor(t, i, "acl", "set-agent-token", "agent", token.SecretID)
	}
	const client = 3
	c.lictor(t, client, "services", "register", "-name=payments", "-port=80")
	c.lictor(t, client, "kv", "put", "colour", "vermilion")
	c.lictor(t, client, "event", "-name=closing-time", "vermilion")
	c.lictor(t, client, "snapshot", "save", filepath.Join(c.dir, "backup.snap"))
	for i, name := range secureNodeNames {
		if got := c.lictor(t, i, "kv", "get", "colour"); got != "vermilion\n" {
			t.Errorf("%s reads %q", name, got)
		}
		if got := c.lictor(t, i, "check-security"); !strings.Contains(got, "No insecure settings") {
			t.Errorf("%s: %s", name, got)
		}
	}

	traffic := bytes.ToLower(stopCapture())
	t.Logf("%d bytes were captured", len(traffic))
	if !bytes.Contains(traffic, []byte("in plaintext")) {
		t.Error("the plaintext control packet was not captured")
	}
	for _, word := range append(secrets, "consul", "server-", "client-", "global", "payments", "colour", "vermilion", "closing-time", "default") {
		if i := bytes.Index(traffic, []byte(word)); i >= 0 {
			t.Errorf("%q was sent in plaintext: %q", word, traffic[max(0, i-40):min(len(traffic), i+40)])
		}
	}
}

// secureNodeNames are the names that `lictor init` gives to three servers and a client agent.
var secureNodeNames = []string{"server-1", "server-2", "server-3", "client-1"}

// A secureCluster is a cluster configured by `lictor init`, whose output is in the directory files.
type secureCluster struct {
	*network
	dir, files string
	hosts      []*host
	agents     []*agent
	token      string // management token
}

func newSecureCluster(t *testing.T) *secureCluster {
	t.Helper()
	c := &secureCluster{network: newNetwork(t), dir: workDir(t, "secure")}
	c.files = filepath.Join(c.dir, "files")
	args := []string{"-dir=" + c.files, "-servers=3", "-clients=1", "-config-dir=/CONFIG", "-data-dir=/DATA"}
	for i := range secureNodeNames {
		c.hosts = append(c.hosts, c.addHost(t, fmt.Sprintf("h%d", i+1)))
		if i < 3 {
			args = append(args, "-address="+c.hosts[i].address)
		}
	}
	proccluster.Run(t, proccluster.Binary(), append([]string{"init"}, args...)...)
	for i, name := range secureNodeNames {
		configDir := filepath.Join(c.files, name)
		configFile := filepath.Join(configDir, "lictor.hcl")
		text, err := os.ReadFile(configFile)
		proccluster.Must(t, err)
		a := newHostAgent(t, c.hosts[i], c.dir)
		a.Name, a.Settings, a.Flags = name, nil, []string{"-config-file=" + configFile}
		config := strings.NewReplacer("/CONFIG", configDir, "/DATA", filepath.Join(a.WorkDir, "data")).Replace(string(text))
		proccluster.Must(t, os.WriteFile(configFile, []byte(config), 0o600))
		c.agents = append(c.agents, a)
	}
	return c
}

// capture starts capturing all packets between hosts. The returned function stops the capture and returns the packets,
// concatenated.
func (c *secureCluster) capture(t *testing.T) (stop func() []byte) {
	t.Helper()
	var socket *os.File
	err := wansim.InNamespace(c.bridge, func() error {
		allProtocols := int(uint16(unix.ETH_P_ALL)<<8 | unix.ETH_P_ALL>>8) // network byte order
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, allProtocols)
		if err != nil {
			return err
		}
		socket = os.NewFile(uintptr(fd), "capture")
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20)
	})
	if err != nil {
		t.Fatal(err)
	}
	result := make(chan []byte, 1)
	go func() { // exits when the socket is closed
		var traffic []byte
		packet := make([]byte, 64<<10)
		for {
			n, err := socket.Read(packet)
			if errors.Is(err, os.ErrClosed) {
				result <- traffic
				return
			}
			traffic = append(traffic, packet[:n]...)
		}
	}()
	t.Cleanup(func() { _ = socket.Close() })
	return func() []byte {
		_ = socket.Close()
		return <-result
	}
}

// lictor runs a CLI command on a host with the management token and returns its output. It fails the test on error.
func (c *secureCluster) lictor(t *testing.T, host int, args ...string) string {
	t.Helper()
	out, err := c.runCLI(host, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (c *secureCluster) runCLI(host int, args ...string) (string, error) {
	cmd := c.agents[host].CLI(args...).Cmd(context.Background())
	certDir := filepath.Join(c.files, "cli")
	cmd.Env = proccluster.Environ("CONSUL_HTTP_ADDR=https://127.0.0.1:8501", "CONSUL_CACERT="+filepath.Join(certDir, "ca.pem"),
		"CONSUL_CLIENT_CERT="+filepath.Join(certDir, "cli.pem"), "CONSUL_CLIENT_KEY="+filepath.Join(certDir, "cli-key.pem"), "CONSUL_HTTP_TOKEN="+c.token)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v at %s: %w: %s", args, c.hosts[host].name, err, stderr.Bytes())
	}
	return string(out), nil
}

// bootstrap waits for a leader and bootstraps the ACL system.
func (c *secureCluster) bootstrap(t *testing.T) {
	t.Helper()
	var out string
	proccluster.Must(t, proccluster.Poll(30*time.Second, func() (err error) {
		out, err = c.runCLI(0, "acl", "bootstrap", "-format=json")
		return err
	}))
	var first struct{ SecretID string }
	proccluster.Must(t, json.Unmarshal([]byte(out), &first))
	c.token = first.SecretID
}
