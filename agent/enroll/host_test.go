package enroll

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/agent/config"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/atrest"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newFounding() *enrollment.Founding {
	return must(enrollment.NewFounding(must(enrollment.NewAuthority(enrollment.Settings{Datacenter: "dc1", Domain: "consul"})), "s1"))
}

func openHost(dir string) *Host {
	c := must(config.Load(config.Options{DataDir: dir, Fragments: []string{
		`node_name = "s1" server = true bind_addr = "127.0.0.1" enrollment { enabled = true server_addresses = ["127.0.0.1"] }`}})).Config
	return must(Open(Config{Settings: func() *config.Config { return c }, Keyring: new(atrest.Keyring),
		Discover: func(_ context.Context, addresses []string) ([]string, error) { return addresses, nil }}))
}

// Security rule 1: nothing is sent to a peer without the pinned CA and the server name.
func TestJoinVerifiesTheServerFirst(t *testing.T) {
	own, other := newFounding(), newFounding()
	for name, tc := range map[string]struct {
		signer   *enrollment.Founding
		role     string
		verified bool
	}{
		"server":          {own, enrollment.RoleServer, true},
		"client agent":    {own, enrollment.RoleClient, false},
		"another cluster": {other, enrollment.RoleServer, false},
	} {
		key, csr, _ := enrollment.NewKey()
		issued := must(tc.signer.Authority.Issue(&enrollment.Host{Node: "peer", Role: tc.role, Address: "127.0.0.1"}, csr))
		pair := must(tls.X509KeyPair([]byte(issued.Certificate+own.Authority.Active.Cert), []byte(key)))
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		received := make(chan int64, 1)
		go func() {
			conn := must(listener.Accept())
			defer conn.Close()
			must(io.CopyN(io.Discard, conn, 1)) // the protocol byte
			n, _ := io.CopyN(io.Discard, tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{pair}}), 1)
			received <- n
		}()
		h := openHost(t.TempDir())
		h.cfg.Dial = func(context.Context, string) (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) }
		err := h.Join(t.Context(), own.ServerToken)
		if n := <-received; (n > 0) != tc.verified || err == nil || h.Enrolled() {
			t.Errorf("%s: the peer received %d bytes; error: %v", name, n, err)
		}
		listener.Close()
	}
}

// Security rule 8: an unusable response never replaces the credentials.
func TestUnusableResponsesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFounding()
		key, csr, _ := enrollment.NewKey()
		_, otherCSR, _ := enrollment.NewKey()
		for name, spoil := range map[string]func(*enrollment.Response){
			"":                   func(*enrollment.Response) {},
			"another key":        func(r *enrollment.Response) { *r = *must(f.Response("127.0.0.1", otherCSR)) },
			"other roots":        func(r *enrollment.Response) { r.Roots = newFounding().Authority.Roots() },
			"no token":           func(r *enrollment.Response) { r.AgentToken = "" },
			"no gossip key":      func(r *enrollment.Response) { r.GossipKeys = nil },
			"invalid gossip key": func(r *enrollment.Response) { r.GossipKeys = []string{"AAAA"} },
			"expired":            func(*enrollment.Response) { time.Sleep(2 * enrollment.DefaultLifetime) },
		} {
			resp := must(f.Response("127.0.0.1", csr))
			spoil(resp)
			if _, err := new(record).renewed(resp, key); (err == nil) != (name == "") {
				t.Errorf("%q: %v", name, err)
			}
		}
	})
}

func TestUsedDirectoriesAreRefused(t *testing.T) {
	f, dir := newFounding(), t.TempDir()
	must(0, os.Mkdir(filepath.Join(dir, "raft"), 0o700))
	for _, err := range []error{openHost(dir).Found(f), openHost(dir).Join(t.Context(), f.ServerToken)} {
		if !strings.Contains(fmt.Sprint(err), "another cluster") {
			t.Errorf("got %v", err)
		}
	}
	dir = t.TempDir()
	must(0, openHost(dir).Found(f))
	if err := openHost(dir).Found(newFounding()); err == nil || openHost(dir).Founding().ManagementToken != f.ManagementToken {
		t.Errorf("a second founding replaced the first: %v", err)
	}
}

func TestAgentDoesNotOverwriteWhatTheCLISaved(t *testing.T) {
	dir := t.TempDir()
	running := openHost(dir)
	must(0, running.Found(newFounding()))
	cli := openHost(dir)
	joined := *cli.state.Load()
	joined.Response.AgentToken = "new"
	must(0, cli.create(&joined))
	if running.save() == nil || !must(running.reread()) || running.state.Load().Response.AgentToken != "new" {
		t.Error("the new identity was lost")
	}
}

func TestRebuildEncryptsTheSnapshot(t *testing.T) {
	h, keyFile := openHost(t.TempDir()), filepath.Join(t.TempDir(), "keys")
	must(0, os.WriteFile(keyFile, []byte(newFounding().GossipKey), 0o600))
	h.cfg.Keyring.SetKeys(must(atrest.Load(keyFile, false)))
	const archive = "the archive"
	must(0, h.Rebuild(newFounding(), strings.NewReader(archive)))
	var got strings.Builder
	must(0, h.ReadSnapshot(func(r io.Reader) error { _, err := io.Copy(&got, r); return err }))
	if got.String() != archive || strings.Contains(string(must(os.ReadFile(h.snapshotPath()))), archive) {
		t.Errorf("read %q, or the file is in plaintext", &got)
	}
}
