//go:build chaos

package chaos

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Nothing that a cluster keeps, is asked or calls itself can be read on the wire, if its agents are started with what lictor init writes.
func TestNetworkCapture(t *testing.T) {
	c := newClosed(t)
	captured := c.capture(t)
	if c.hosts[0].do("bash", "-c", "echo in plaintext >/dev/udp/"+c.hosts[1].address+"/9") != nil {
		t.Fatal("there is no plaintext to be captured")
	}
	for _, a := range c.agents {
		if err := a.start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(a.kill)
	}
	c.bootstrap(t)
	secrets := []string{c.token}
	for i, name := range closedNames {
		var own struct{ SecretID string }
		if err := json.Unmarshal([]byte(c.lictor(t, i, "acl", "token", "create", "-format=json", "-node-identity="+name+":dc1")), &own); err != nil {
			t.Fatal(err)
		}
		secrets = append(secrets, own.SecretID)
		c.lictor(t, i, "acl", "set-agent-token", "agent", own.SecretID)
	}
	const client = 3
	c.lictor(t, client, "services", "register", "-name=payments", "-port=80")
	c.lictor(t, client, "kv", "put", "colour", "vermilion")
	c.lictor(t, client, "event", "-name=closing-time", "vermilion")
	c.lictor(t, client, "snapshot", "save", filepath.Join(c.dir, "archive"))
	for i, name := range closedNames {
		if got := c.lictor(t, i, "kv", "get", "colour"); got != "vermilion\n" {
			t.Errorf("%s reads %q", name, got)
		}
		if got := c.lictor(t, i, "check-security"); !strings.Contains(got, "No insecure settings") {
			t.Errorf("%s: %s", name, got)
		}
	}

	seen := bytes.ToLower(captured())
	t.Logf("%d bytes were captured", len(seen))
	if !bytes.Contains(seen, []byte("in plaintext")) {
		t.Error("what was in plaintext was not captured")
	}
	for _, word := range append(secrets, "consul", "server-", "client-", "global", "payments", "colour", "vermilion", "closing-time", "default") {
		if i := bytes.Index(seen, []byte(word)); i >= 0 {
			t.Errorf("%q can be read: %q", word, seen[max(0, i-40):min(len(seen), i+40)])
		}
	}
	for _, a := range c.agents {
		for _, text := range a.ended() {
			t.Error(text)
		}
	}
}

// closedNames are the names that lictor init gives to three servers and a client agent.
var closedNames = []string{"server-1", "server-2", "server-3", "client-1"}

// A closed is a cluster that lictor init has made. What it has written is in files.
type closed struct {
	*network
	dir, files string
	hosts      []*host
	agents     []*agent
	token      string // may do everything
}

func newClosed(t *testing.T) *closed {
	t.Helper()
	c := &closed{network: newNetwork(t), dir: workDir(t, "closed")}
	c.files = filepath.Join(c.dir, "files")
	args := []string{"-dir=" + c.files, "-servers=3", "-clients=1", "-config-dir=/CONFIG", "-data-dir=/DATA"}
	for i := range closedNames {
		c.hosts = append(c.hosts, c.addHost(t, fmt.Sprintf("h%d", i+1)))
		if i < 3 {
			args = append(args, "-address="+c.hosts[i].address)
		}
	}
	command(t, lictor(), append([]string{"init"}, args...)...)
	for i, name := range closedNames {
		own := filepath.Join(c.files, name)
		a := &agent{host: c.hosts[i], file: filepath.Join(own, "lictor.hcl"), log: filepath.Join(c.dir, name+".log")}
		text, err := os.ReadFile(a.file)
		if err != nil {
			t.Fatal(err)
		}
		placed := strings.NewReplacer("/CONFIG", own, "/DATA", filepath.Join(c.dir, name)).Replace(string(text))
		if err := os.WriteFile(a.file, []byte(placed), 0o600); err != nil {
			t.Fatal(err)
		}
		c.agents = append(c.agents, a)
	}
	return c
}

// capture begins to capture all packets between hosts. What it returns ends that and returns them.
func (c *closed) capture(t *testing.T) (end func() []byte) {
	t.Helper()
	var socket *os.File
	err := within(c.bridge, func() error {
		everything := int(uint16(unix.ETH_P_ALL)<<8 | unix.ETH_P_ALL>>8) // in the order of the network
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, everything)
		if err != nil {
			return err
		}
		socket = os.NewFile(uintptr(fd), "capture")
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20)
	})
	if err != nil {
		t.Fatal(err)
	}
	all := make(chan []byte, 1)
	go func() { // ends with the socket
		var seen []byte
		packet := make([]byte, 64<<10)
		for {
			n, err := socket.Read(packet)
			if errors.Is(err, os.ErrClosed) {
				all <- seen
				return
			}
			seen = append(seen, packet[:n]...)
		}
	}()
	t.Cleanup(func() { _ = socket.Close() })
	return func() []byte {
		_ = socket.Close()
		return <-all
	}
}

// lictor runs a command at a host, as one does who administers the cluster.
func (c *closed) lictor(t *testing.T, host int, args ...string) string {
	t.Helper()
	out, err := c.try(host, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func (c *closed) try(host int, args ...string) (string, error) {
	cmd := exec.Command("ip", append([]string{"netns", "exec", c.hosts[host].namespace, lictor()}, args...)...)
	own := filepath.Join(c.files, "cli")
	cmd.Env = append(os.Environ(), "CONSUL_HTTP_ADDR=https://127.0.0.1:8501", "CONSUL_CACERT="+filepath.Join(own, "ca.pem"),
		"CONSUL_CLIENT_CERT="+filepath.Join(own, "cli.pem"), "CONSUL_CLIENT_KEY="+filepath.Join(own, "cli-key.pem"), "CONSUL_HTTP_TOKEN="+c.token)
	var told bytes.Buffer
	cmd.Stderr = &told
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v at %s: %w: %s", args, c.hosts[host].name, err, told.Bytes())
	}
	return string(out), nil
}

// bootstrap waits for a leader and makes the first token.
func (c *closed) bootstrap(t *testing.T) {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		out, err := c.try(0, "acl", "bootstrap", "-format=json")
		if err == nil {
			var first struct{ SecretID string }
			if err := json.Unmarshal([]byte(out), &first); err != nil {
				t.Fatal(err)
			}
			c.token = first.SecretID
			return
		}
		if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}
