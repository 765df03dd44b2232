package main

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/ready"
	"lictor/internal/test/kit/tier"
)

// An enrolledHost has its own directories and ports. Its CLI gets no address and no CA, and has to find them.
type enrolledHost struct {
	clusterDir // has etc, data, run, and out for the files of lictor cluster create
	rpc, token string
}

func newEnrolledHost(t *testing.T, node string) *enrolledHost {
	ports := freePorts(t, 3)
	h := &enrolledHost{clusterDir: clusterDir{t, t.TempDir()}, rpc: fmt.Sprint("127.0.0.1:", ports[0])}
	proccluster.Must(t, os.Mkdir(h.path("etc"), 0o700))
	h.write("etc/mine.hcl", fmt.Sprintf("ports { server = %d serf_lan = %d https = %d dns = -1 }\n", ports...)+fmt.Sprintf(
		`node_name = %q data_dir = %q enrollment { public_dir = %q } performance { raft_multiplier = 1 }`, node, h.path("data"), h.path("run")))
	if strings.HasPrefix(node, "server") {
		h.write("etc/backup.hcl", fmt.Sprintf(`snapshot_agent { local_storage { path = %q } }`, t.TempDir()))
	}
	return h
}

func (h *enrolledHost) path(name string) string { return filepath.Join(h.dir, name) }

func (h *enrolledHost) invoke(line string) (code int, output string) {
	args := strings.Fields(line)
	if args[1] == "create" {
		args = slices.Insert(args, 2, "-output-dir="+h.path("out"))
	}
	if args[1] == "create" || args[1] == "join" {
		args = slices.Insert(args, 2, "-config-dir="+h.path("etc"), "-bind=127.0.0.1")
	}
	var out bytes.Buffer
	env := map[string]string{"CONSUL_HTTP_TOKEN": h.token}
	code = run(h.t.Context(), &cli.Console{Out: &out, Err: &out, PublicDir: h.path("run"), Getenv: func(name string) string { return env[name] }}, args)
	return code, out.String()
}

// lictor runs a command, checks its exit code and that its output has each text, and returns the output.
func (h *enrolledHost) lictor(line string, code int, want ...string) string {
	h.t.Helper()
	got, output := h.invoke(line)
	if got != code || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(output, text) }) {
		h.t.Fatalf("lictor %s: exit %d, want %d and %q in:\n%s", line, got, code, want, output)
	}
	return output
}

func (h *enrolledHost) await(line, want string) {
	h.t.Helper()
	proccluster.Eventually(h.t, "lictor "+line, func() error {
		if code, output := h.invoke(line); code != 0 || !strings.Contains(output, want) {
			return fmt.Errorf("exit %d, want %q in %s", code, want, output)
		}
		return nil
	})
}

// create creates a cluster and starts its server.
func (h *enrolledHost) create(flags string) *agent.Agent {
	h.t.Helper()
	h.lictor("cluster create "+flags, 0)
	h.token = strings.TrimSpace(h.read("out/management.token"))
	a, err := agent.New(agent.Config{Output: io.Discard, Build: agent.Build{Version: consulVersion, LictorVersion: lictorVersion},
		Load: func() (*config.Loaded, error) { return config.Load(config.Options{Paths: []string{h.path("etc")}}) }})
	proccluster.Must(h.t, err)
	proccluster.Must(h.t, a.Start())
	h.t.Cleanup(func() { a.Stop() })
	ready.Wait(h.t, a.Handler())
	h.await("cluster status -format=json", "HTTPSPort")
	return a
}

func TestClusterCreateIsRepeatable(t *testing.T) {
	h := newEnrolledHost(t, "server-1")
	output := h.lictor("cluster create -datacenter=East -domain=corp.", 0, "server-1 is configured as a server of east")
	before := dirContents(t, h.dir)
	proccluster.Must(t, os.Remove(h.path("out/management.token")))
	h.lictor("cluster create", 0, "an earlier run")
	h.lictor("cluster create -datacenter=west", 1, "requires east")
	newEnrolledHost(t, "server-2").lictor("cluster create -output-dir="+h.path("out"), 1, "management.token already exists")
	if dirContents(t, h.dir) != before {
		t.Error("a later run changed the files of the first")
	}
	newEnrolledHost(t, "web").lictor("cluster join -wait=10ms -token-file="+h.path("out/client.token")+" "+h.rpc, 1, h.rpc)
	// Security rule 1: secrets stay out of output and arguments.
	for _, name := range []string{"management", "ui", "server", "client"} {
		if strings.Contains(output+h.read("etc/0-enrollment.hcl"), strings.TrimSpace(h.read("out/"+name+".token"))) {
			t.Errorf("the %s token is in the output or the configuration", name)
		}
	}
	token := strings.TrimSpace(h.read("out/client.token"))
	for _, line := range []string{"cluster join " + token, "cluster join -token-file=" + token + " " + h.rpc, "cluster token revoke " + token} {
		if strings.Contains(h.lictor(line, 1), token) {
			t.Errorf("%s prints the token", line)
		}
	}
}

func TestRepeatedCreateRefusesOtherCertificateSettings(t *testing.T) {
	h := newEnrolledHost(t, "server-1")
	const create = "cluster create -cert-lifetime=1h -dns-name=A.example.com. -dns-domain=example.org"
	h.lictor(create, 0)
	h.lictor(create, 0, "Continuing")
	for _, flag := range []string{"-cert-lifetime=2h", "-dns-name=b.example.com", "-dns-domain=example.net"} {
		h.lictor("cluster create "+flag, 1, "other certificate settings")
	}
}

func TestCreateOnAnErasedServerWarns(t *testing.T) {
	h := newEnrolledHost(t, "server-1")
	if output := h.lictor("cluster create", 0) + h.lictor("cluster create", 0); strings.Contains(output, "separate cluster") {
		t.Errorf("a new host got the warning:\n%s", output)
	}
	proccluster.Must(t, os.RemoveAll(h.path("data")))
	h.lictor("cluster create -output-dir="+h.path("again"), 0, "separate cluster")
}

func TestClusterRefusalWritesNoConfiguration(t *testing.T) {
	h := newEnrolledHost(t, "server-1")
	proccluster.Must(t, os.MkdirAll(h.path("data/raft"), 0o700))
	h.write("garbage", "garbage")
	h.lictor("cluster create", 1, "another cluster")
	h.lictor("cluster create -node=other", 1, "mine.hcl")
	h.lictor("cluster create -from-snapshot="+h.path("garbage"), 1, "Error reading")
	h.lictor("cluster create -from-snapshot=x -datacenter=x", 1, "cannot be combined")
	h.lictor("cluster join "+h.rpc, 1, "not enrolled yet")
	h.lictor("cluster join "+h.rpc+" -no-start", 1, "Flags must come before")
	h.lictor("cluster join -token-file="+h.path("garbage")+" "+h.rpc, 1, "join token")
	h.lictor("cluster join -adopt", 1, "does not match the data")
	h.lictor("cluster adopt", 1, "ends the way back to Consul", "-yes")
	for _, name := range []string{"etc/0-enrollment.hcl", "out/management.token"} {
		if _, err := os.Stat(h.path(name)); err == nil {
			t.Errorf("%s was written", name)
		}
	}
}

func TestClusterHosts(t *testing.T) {
	tier.Slow(t)
	s, web := newEnrolledHost(t, "server-1"), newEnrolledHost(t, "web")
	s.create("")
	s.lictor("cluster create", 0, "already belongs")
	s.lictor("info -token="+s.lictor("cluster recovery-token -config-dir="+s.path("etc"), 0), 0)
	s.write("web.token", s.lictor("cluster token create -role=client -max-uses=5", 0))
	join := "cluster join -token-file=" + s.path("web.token") + " " + s.rpc
	web.lictor(join, 0, "web is configured as a client agent of dc1")
	web.lictor("cluster join "+s.rpc, 0)
	s.lictor("cluster token list", 0, "1/5")
	s.lictor("cluster status", 0, "web", "needs three voters")

	// Security rule 6: the command names what a removed host still has.
	_, id, _ := strings.Cut(s.lictor("cluster remove web", 0, "Its certificate", "The gossip key", "Its join token"), "token revoke ")
	newEnrolledHost(t, "web").lictor(join, 1, "lictor cluster remove -free web")
	s.lictor("cluster remove -free web", 0, "is free")
	web.lictor(join, 0)
	s.lictor("cluster token revoke "+id, 0)
	newEnrolledHost(t, "db").lictor(join, 1, "join token")
	newEnrolledHost(t, "server-2").lictor("cluster join -token-file="+s.path("out/server.token")+" "+s.rpc, 0, "a server of dc1")
	s.lictor("cluster remove server-2", 0, "signing key", "Every ACL token", "repeat lictor cluster remove server-2") // it never started
	if output := s.lictor("cluster remove -force -free server-1", 0, "only voter, so it was not evicted"); strings.Contains(output, "repeat") {
		t.Errorf("a host with a node ID got the warning:\n%s", output)
	}
	s.lictor("cluster join -token-file="+s.path("out/server.token")+" "+s.rpc, 0, "a server of dc1")
}

func TestClusterPrometheusAndRebuild(t *testing.T) {
	tier.Slow(t)
	s := newEnrolledHost(t, "server-1")
	lost := s.create("-dns-name=lictor.example.com")
	first := readPrometheusArchive(t, s.lictor("cluster prometheus", 0))
	if first["ca.pem"] != s.lictor("cluster ca", 0, s.read("out/ca.pem")) || !strings.Contains(first["prometheus.yaml"], "https://lictor.example.com:") {
		t.Errorf("wrong CA or URL:\n%s%s", first["ca.pem"], first["prometheus.yaml"])
	}
	s.lictor("info -token="+first["token"], 0)
	s.lictor("kv put -token="+first["token"]+" a b", 1, "403")
	s.lictor("snapshot save "+s.path("older.snap"), 0)
	s.lictor("kv put a saved", 0)
	s.lictor("snapshot save "+s.path("backup.snap"), 0)
	s.lictor("cluster create -from-snapshot="+s.path("backup.snap"), 1, "nothing was restored")
	proccluster.Must(t, lost.Stop())

	rebuilt := newEnrolledHost(t, "server-2")
	rebuilt.lictor("cluster create -from-snapshot="+s.path("backup.snap"), 0)
	rebuilt.lictor("cluster create -from-snapshot="+s.path("older.snap"), 1, "another snapshot")
	rebuilt.create("-from-snapshot=" + s.path("backup.snap"))
	rebuilt.await("kv get a", "saved")
	rebuilt.lictor("catalog nodes -token-file="+s.path("out/ui.token"), 0)
	if _, err := os.Stat(rebuilt.path("out/ui.token")); err == nil {
		t.Error("the rebuild wrote a ui.token that the cluster does not have")
	}
	if second := readPrometheusArchive(t, rebuilt.lictor("cluster prometheus", 0)); second["token"] != first["token"] || second["ca.pem"] != first["ca.pem"] {
		t.Error("Prometheus got another token or CA")
	}
}

func readPrometheusArchive(t *testing.T, content string) map[string]string {
	files := map[string]string{}
	for archive := tar.NewReader(strings.NewReader(content)); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		proccluster.Must(t, err)
		text, err := io.ReadAll(archive)
		proccluster.Must(t, err)
		files[path.Base(header.Name)] = string(text)
	}
}
