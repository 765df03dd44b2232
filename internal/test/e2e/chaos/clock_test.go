//go:build e2e

package chaos

import (
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// A clock is one host's wall clock, which can be skewed while processes run. The kernel shares its wall clock among namespaces and
// a static binary cannot be intercepted through libc, so the test builds a binary whose time.Now adds an offset:
//
//	time.Now = real time + seconds stored at the start of the memory-mapped file $LICTOR_CLOCK
//
// Only the wall clock is skewed. The monotonic clock and timers are unaffected.
type clock struct {
	program string
	file    string
}

const clockEnv = "LICTOR_CLOCK"

// skewSource is the source file that the build overlay adds to package time.
const skewSource = `package time

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

var clockSkew = func() *atomic.Int64 {
	name, ok := syscall.Getenv("` + clockEnv + `")
	if !ok {
		return new(atomic.Int64)
	}
	fd, err := syscall.Open(name, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		panic("open " + name + ": " + err.Error())
	}
	b, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic("map " + name + ": " + err.Error())
	}
	return (*atomic.Int64)(unsafe.Pointer(&b[0]))
}()

// Now returns the skewed time.
func Now() Time {
	t := realNow()
	t.addSec(clockSkew.Load())
	return t
}
`

// buildSkewable builds a lictor binary whose clock can be skewed, and returns its path.
func buildSkewable(t *testing.T) string {
	t.Helper()
	program, err := buildSkewableIn(t.TempDir())
	if err != nil {
		t.Fatalf("build binary with skewable clock: %v", err)
	}
	return program
}

func buildSkewableIn(dir string) (program string, err error) {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return "", err
	}
	source := filepath.Join(strings.TrimSpace(string(out)), "src", "time")
	text, err := os.ReadFile(filepath.Join(source, "time.go"))
	if err != nil {
		return "", err
	}
	const now = "\nfunc Now() Time {\n"
	if strings.Count(string(text), now) != 1 {
		return "", fmt.Errorf("%s: expected exactly one declaration of time.Now", source)
	}
	files := map[string]string{"time.go": strings.Replace(string(text), now, "\nfunc realNow() Time {\n", 1), "skew.go": skewSource}
	var overlay struct{ Replace map[string]string }
	overlay.Replace = map[string]string{}
	for name, text := range files {
		overlay.Replace[filepath.Join(source, name)] = filepath.Join(dir, name)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(overlay)
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(dir, "overlay.json"), list, 0o600); err != nil {
		return "", err
	}
	program = filepath.Join(dir, "lictor")
	cmd := exec.Command("go", "build", "-trimpath", "-overlay", filepath.Join(dir, "overlay.json"), "-o", program, "./cmd/lictor")
	cmd.Dir = filepath.Join("..", "..", "..", "..")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w: %s", err, out)
	}
	return program, nil
}

// newClock stores a skew in file and returns a clock for program, which must come from buildSkewable.
func newClock(t *testing.T, program, file string, skew time.Duration) *clock {
	t.Helper()
	c := &clock{program, file}
	c.set(t, skew)
	return c
}

// set sets the clock's skew, truncated to whole seconds.
func (c *clock) set(t *testing.T, skew time.Duration) {
	t.Helper()
	f, err := os.OpenFile(c.file, os.O_CREATE|os.O_WRONLY, 0o600) // no O_TRUNC: a process may have mapped the file
	if err == nil {
		_, err = f.WriteAt(binary.NativeEndian.AppendUint64(nil, uint64(int64(skew/time.Second))), 0)
		if closeErr := f.Close(); err == nil {
			err = closeErr
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// run runs the binary in dir with this clock.
func (c *clock) run(t *testing.T, dir string, args ...string) {
	t.Helper()
	_, err := proccluster.Command{Path: c.program, Args: args, Env: c.environ(), Dir: dir}.Run()
	proccluster.Must(t, err)
}

func (c *clock) environ() []string { return proccluster.Environ(clockEnv + "=" + c.file) }

// TestNetworkClock checks that the skewable binary applies the clock's current skew.
func TestNetworkClock(t *testing.T) {
	c := newClock(t, buildSkewable(t), filepath.Join(t.TempDir(), "clock"), 0)
	for _, skew := range []time.Duration{0, 30 * time.Hour, -30 * time.Hour} {
		c.set(t, skew)
		dir := t.TempDir()
		c.run(t, dir, "tls", "ca", "create")
		notBefore := readCert(t, filepath.Join(dir, "consul-agent-ca.pem")).NotBefore
		if off := time.Until(notBefore) - skew; off > 0 || off < -3*time.Minute {
			t.Errorf("new certificate has NotBefore %s, which is %s off the skew of %s", notBefore, off, skew)
		}
	}
}

func readCert(t *testing.T, path string) *x509.Certificate {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		t.Fatalf("%s is not PEM", path)
	}
	cert, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		t.Fatal(err)
	}
	return cert
}
