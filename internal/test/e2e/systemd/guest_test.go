//go:build e2e && linux

package systemd

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"lictor/internal/test/kit/proccluster"
)

var image = flag.String("image", "", "the `directory` that .ci/guest-image prints")

const (
	hostAddr  = "10.0.0.1"
	guestAddr = "10.0.0.2" // set in the image, as is the name
	guestName = "guest"
	// patience limits each wait for the guest. On a busy machine, a boot takes minutes.
	patience = 10 * time.Minute
)

// A guest is an emulated host. Commands run through SSH, as a user who may run sudo.
type guest struct {
	qemu  *proccluster.Process // its log is the guest's console
	login *ssh.ClientConfig
	ssh   *ssh.Client
}

// startGuest boots a copy of the image. The guest exists until the test ends.
func startGuest(t *testing.T) *guest {
	for _, args := range []string{"tuntap add tap0 mode tap", "address add " + hostAddr + "/24 dev tap0", "link set tap0 up"} {
		proccluster.Run(t, "ip", strings.Fields(args)...)
	}
	disk := filepath.Join(t.TempDir(), "disk")
	proccluster.Run(t, "cp", "--sparse=always", filepath.Join(*image, "disk"), disk)
	key, err := ssh.ParsePrivateKey([]byte(readFile(t, filepath.Join(*image, "key"))))
	proccluster.Must(t, err)
	g := &guest{
		// Only the guest is on this network.
		login: &ssh.ClientConfig{User: "admin", Auth: []ssh.AuthMethod{ssh.PublicKeys(key)}, HostKeyCallback: ssh.InsecureIgnoreHostKey()},
		qemu: proccluster.NewProcess(t, "qemu", proccluster.Command{Path: "qemu-system-x86_64", Args: []string{
			"-accel", "tcg", "-m", "1G", "-nodefaults", "-display", "none", "-serial", "stdio", "-no-reboot",
			"-kernel", filepath.Join(*image, "kernel"), "-initrd", filepath.Join(*image, "initrd"),
			// The last three options skip work that is slow or unreliable under emulation.
			"-append", "root=/dev/vda rootwait rw console=ttyS0 quiet net.ifnames=0 mitigations=off cryptomgr.notests no_timer_check",
			// A power cut loses the guest's page cache and not the host's, so the host need not sync.
			"-drive", "id=disk,if=none,format=raw,cache=unsafe,file=" + disk, "-device", "virtio-blk-pci,drive=disk",
			"-netdev", "tap,id=net,ifname=tap0,script=no,downscript=no", "-device", "virtio-net-pci,netdev=net,romfile=",
			"-device", "virtio-rng-pci",
		}}),
	}
	g.boot(t)
	return g
}

func (g *guest) boot(t *testing.T) {
	t.Helper()
	proccluster.Must(t, g.qemu.Start())
	g.await(t, "the guest accepts SSH", func() (err error) {
		g.ssh, err = ssh.Dial("tcp", guestAddr+":22", g.login)
		return err
	})
	// Without this, a command would wait forever for a guest that has lost power.
	go func(client *ssh.Client, exited <-chan struct{}) {
		<-exited
		client.Close()
	}(g.ssh, g.qemu.Exited())
}

// reboot shuts the guest down in order, and boots it again.
func (g *guest) reboot(t *testing.T) {
	t.Helper()
	if _, err := g.attempt("sudo systemctl reboot", ""); err != nil {
		t.Log(err) // The shutdown may end the SSH session first.
	}
	_, err := g.qemu.Wait(patience)
	proccluster.Must(t, err)
	g.boot(t)
}

// await is proccluster.Eventually for a condition that depends on the guest.
func (g *guest) await(t *testing.T, description string, condition func() error) {
	t.Helper()
	if err := g.qemu.Await(patience, proccluster.Every(time.Second, condition)); err != nil {
		t.Fatalf("waiting until %s: %v", description, err)
	}
}

// attempt runs a shell script, and returns its trimmed output.
func (g *guest) attempt(script, input string) (string, error) {
	session, err := g.ssh.NewSession()
	if err != nil {
		return "", err
	}
	defer session.Close()
	defer time.AfterFunc(patience, func() { session.Close() }).Stop()
	session.Stdin = strings.NewReader(input)
	output, err := session.CombinedOutput("set -e; " + script)
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return strings.TrimSpace(string(output)), err
}

// run runs a shell script that must succeed. If there is an input, the script reads it.
func (g *guest) run(t *testing.T, script string, input ...string) string {
	t.Helper()
	output, err := g.attempt(script, strings.Join(input, ""))
	proccluster.Must(t, err)
	return output
}

func (g *guest) expect(t *testing.T, script, want string) {
	t.Helper()
	if got := g.run(t, script); got != want {
		t.Errorf("%s:\n got %q\nwant %q", script, got, want)
	}
}

// step runs a subtest that builds on the previous ones. If it fails, the test ends with the journal of the agent.
func (g *guest) step(t *testing.T, name string, test func(*testing.T)) {
	if t.Run(name, test) {
		return
	}
	if g.ssh != nil {
		journal, _ := g.attempt("sudo journalctl --unit=lictor --lines=60", "")
		t.Logf("journal:\n%s", journal)
	}
	t.FailNow()
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	proccluster.Must(t, err)
	return string(content)
}
