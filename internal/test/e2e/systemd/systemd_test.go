//go:build e2e && linux

package systemd

import (
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	// aptInstall has no input, so a prompt fails it. needrestart restarts services without asking, as on Ubuntu Server.
	aptInstall       = "sudo NEEDRESTART_MODE=a apt-get install -y "
	describeDefaults = "sudo sh -c 'cd /etc/lictor.d; stat -c \"%U:%G %a\" 0-defaults.hcl; cat 0-defaults.hcl'"
	mainPID          = "systemctl show --value --property=MainPID lictor"
)

func TestMain(m *testing.M) {
	if err := proccluster.EnableLoopback(); err != nil {
		log.Fatalf("%v: run make e2e SUITE=systemd", err)
	}
	os.Exit(m.Run())
}

// A scenario is the state that the steps share.
type scenario struct {
	*guest
	cluster
	pid, session string // of the client agent, since it joined
}

func TestPackageUnderSystemd(t *testing.T) {
	s := &scenario{guest: startGuest(t)}
	s.cluster = startServer(t)
	s.step(t, "install the previous release", s.installRelease)
	s.step(t, "upgrade", s.upgrade)
	s.step(t, "check runs out of memory", s.exhaustMemory)
	s.step(t, "sandbox", s.checkSandbox)
	s.step(t, "purge", s.purge)
	s.step(t, "install and join", s.installBuild)
	s.step(t, "reboot", s.rebootClient)
	s.step(t, "failed start", s.failToStart)
	s.step(t, "create", s.create)
	s.step(t, "power cut", s.cutPower)
}

// join makes the guest a client agent with a session.
func (s *scenario) join(t *testing.T) {
	s.run(t, "sudo tee /etc/lictor.d/site.hcl", siteConfig)
	s.run(t, "sudo lictor cluster join -wait=10m -token-file=- "+hostAddr, s.clientToken)
	s.await(t, "the guest is alive", s.check("serfHealth", "passing", ""))
	s.pid, s.session = s.run(t, mainPID), s.createSession(t)
}

// expectSameAgent fails if the client agent has stopped or left since it joined.
func (s *scenario) expectSameAgent(t *testing.T) {
	t.Helper()
	s.expect(t, mainPID, s.pid)
	if !s.hasSession(t, s.session) {
		t.Error("the guest has lost its session")
	}
}

func (s *scenario) installRelease(t *testing.T) {
	dir, release := t.TempDir(), proccluster.Previous()
	proccluster.Run(t, "../../../../.ci/build-package", release.Commit, release.Version, proccluster.PreviousBinary(), dir)
	s.run(t, "cat >release.deb; "+aptInstall+"./release.deb", readFile(t, filepath.Join(dir, "lictor.deb")))
	s.run(t, "sudo tee -a /etc/lictor.d/0-defaults.hcl", `node_meta { edited = "yes" }`)
	s.join(t)
}

func (s *scenario) upgrade(t *testing.T) {
	packages, _ := filepath.Glob(proccluster.Bin("dist/lictor_*_amd64.deb"))
	if len(packages) != 1 {
		t.Fatalf("bin/dist has the packages %q: run make e2e SUITE=systemd", packages)
	}
	edited := s.run(t, describeDefaults)
	output := s.run(t, "cat >build.deb; "+aptInstall+"./build.deb", readFile(t, packages[0]))
	if _, deferred, _ := strings.Cut(output, "Service restarts being deferred"); !strings.Contains(deferred, "lictor.service") {
		t.Errorf("needrestart did not defer the restart:\n%s", output)
	}
	s.expect(t, describeDefaults, edited)
	s.expectSameAgent(t)

	runningBinary := "sudo readlink /proc/" + s.pid + "/exe"
	if running := s.run(t, runningBinary); !strings.HasSuffix(running, "(deleted)") {
		t.Errorf("before the restart, the agent runs %s", running)
	}
	s.run(t, "CONSUL_HTTP_TOKEN="+s.server.Token+" lictor restart -timeout=10m")
	s.expect(t, runningBinary, "/usr/bin/lictor")
	s.expectSameAgent(t)
}

// runCheck registers a script check on the guest, and waits for its result.
func (s *scenario) runCheck(t *testing.T, script, status, output string) {
	t.Helper()
	check := map[string]any{"Name": script, "Args": []string{"sh", "-c", script}, "Interval": "3s", "Timeout": patience.String(), "ID": "script"}
	proccluster.Must(t, s.guestAPI().Call("PUT", "/v1/agent/check/register", check, nil))
	s.await(t, script+" is "+status, s.check("script", status, output))
	proccluster.Must(t, s.guestAPI().Call("PUT", "/v1/agent/check/deregister/script", nil, nil))
}

func (s *scenario) exhaustMemory(t *testing.T) {
	s.run(t, "sudo systemctl set-property --runtime lictor MemoryMax=250M")
	s.runCheck(t, "dd if=/dev/zero of=/dev/null bs=500M count=1 || exit 2", "critical", "Killed")
	s.await(t, "systemd has noticed", func() error {
		_, err := s.attempt("sudo journalctl --unit=lictor --grep='killed by the OOM killer'", "")
		return err
	})
	s.expect(t, "systemctl is-active lictor", "active")
	s.expectSameAgent(t)
}

// checkSandbox checks the limits and the remedies in deployment.md.
func (s *scenario) checkSandbox(t *testing.T) {
	s.run(t, "sudo tee /etc/sudoers.d/lictor", "lictor ALL=(ALL) NOPASSWD: /usr/bin/true\n")
	s.runCheck(t, "sudo true", "warning", "no new privileges")
	s.runCheck(t, "df /home", "passing", "tmpfs")
	s.run(t, "sudo install -D -m 0644 /dev/stdin /run/systemd/system/lictor.service.d/home.conf; sudo systemctl daemon-reload; sudo systemctl restart lictor",
		"[Service]\nProtectHome=read-only\n")
	s.await(t, "the agent is ready", func() error { return s.guestAPI().Call("GET", "/v1/agent/ready", nil, nil) })
	s.runCheck(t, "df /home", "passing", "/dev/")
}

func (s *scenario) purge(t *testing.T) {
	s.run(t, "sudo dpkg --purge lictor")
	s.expect(t, "systemctl is-active lictor || true", "inactive")
	s.run(t, "sudo test ! -e /etc/lictor.d/0-defaults.hcl -a -s /etc/lictor.d/site.hcl -a -s /var/lib/lictor/node-id")
	s.run(t, "sudo rm -r /etc/lictor.d /var/lib/lictor /run/lictor /run/systemd/system/lictor.service.d")
	proccluster.Must(t, s.server.Call("PUT", "/v1/agent/force-leave/"+guestName+"?prune", nil, nil))
}

func (s *scenario) installBuild(t *testing.T) {
	s.run(t, "sudo dpkg --install build.deb")
	s.expect(t, "systemctl is-active lictor || true", "inactive")
	s.expect(t, describeDefaults, "root:lictor 640\n"+strings.TrimSpace(readFile(t, "../../../../dist/package/0-defaults.hcl")))
	s.join(t)
}

func (s *scenario) rebootClient(t *testing.T) {
	s.reboot(t)
	// Gossip needs longer than a boot to notice a failure, so only a graceful leave ends the session.
	if s.hasSession(t, s.session) {
		t.Error("the agent did not leave at shutdown")
	}
	s.await(t, "the guest is alive again", s.check("serfHealth", "passing", ""))
	s.await(t, "the agent accepts a write", func() error { return s.guestAPI().Put("after-reboot", "") })
}

// failToStart checks the message that troubleshooting.md explains.
func (s *scenario) failToStart(t *testing.T) {
	s.run(t, "sudo tee /etc/lictor.d/site.hcl", "no_such_key = 1")
	output, err := s.attempt("sudo systemctl restart lictor", "")
	if err == nil || !strings.Contains(output, "did not take the steps required by its unit configuration") {
		t.Errorf("systemctl restart: %v: %s", err, output)
	}
	s.run(t, "sudo journalctl --unit=lictor --grep=no_such_key")
}

func (s *scenario) create(t *testing.T) {
	s.run(t, "sudo systemctl stop lictor; sudo find /etc/lictor.d /var/lib/lictor /run/lictor -mindepth 1 ! -name 0-defaults.hcl -delete")
	// From here on, only data that a program syncs reaches the disk.
	s.run(t, "echo 0 | sudo tee /proc/sys/vm/dirty_writeback_centisecs")
	s.run(t, "sudo tee /etc/lictor.d/site.hcl", siteConfig)
	s.run(t, "sudo lictor cluster create -wait=10m -output-dir=admin")
	s.cluster = openCluster(t, guestAddr, func(name string) string { return s.run(t, "cat admin/"+name) })
}

// cutPower kills the guest right after a write. The enrollment, and the configuration that it relies on, must be durable too.
func (s *scenario) cutPower(t *testing.T) {
	var acknowledged []string
	for i := range 50 {
		key := fmt.Sprint("writes/", i)
		proccluster.Must(t, s.server.Put(key, key))
		acknowledged = append(acknowledged, key)
	}
	s.qemu.Kill()
	s.server.HTTP.CloseIdleConnections()
	s.boot(t)
	s.expect(t, "sudo cat /etc/lictor.d/site.hcl", strings.TrimSpace(siteConfig))
	s.await(t, "the server accepts a write", func() error { return s.server.Put("after-power-cut", "") })
	var stored []string
	proccluster.Must(t, s.server.Call("GET", "/v1/kv/writes/?keys", nil, &stored))
	if slices.Sort(acknowledged); !slices.Equal(stored, acknowledged) {
		t.Errorf("stored keys: %q, acknowledged: %q", stored, acknowledged)
	}
}
