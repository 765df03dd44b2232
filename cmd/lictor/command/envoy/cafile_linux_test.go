package envoy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const stubCA = "-----BEGIN CERTIFICATE-----\nY2E=\n-----END CERTIFICATE-----\n"

func TestEnvoyFollowsOnlyCAFilesThatItCanRead(t *testing.T) {
	for text, followed := range map[string]bool{stubCA: true, strings.ReplaceAll(stubCA, "\n", "\r\n"): true, "\ufeff" + stubCA: false} {
		server := xdsServer{caPEM: stubCA, caFile: filepath.Join(t.TempDir(), "ca.pem")}
		if err := os.WriteFile(server.caFile, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := server.followCA(t.Errorf); err != nil {
			t.Fatal(err)
		}
		cluster, err := json.Marshal(server.cluster())
		if err != nil || strings.Contains(string(cluster), "path_config_source") != followed || strings.Contains(string(cluster), "BEGIN") == followed {
			t.Errorf("%q: got %s, %v", text, cluster, err)
		}
		if secret, err := os.ReadFile(server.caSecret); followed && !strings.Contains(string(secret), server.caFile) {
			t.Errorf("%q: got the secret %s, %v", text, secret, err)
		}
	}
}

// Envoy aborts if it gets no inotify instance. The test runs itself in a user namespace, whose limits leave the host's alone.
func TestCAStaysInlineWithoutInotify(t *testing.T) {
	const inNamespace = "LICTOR_TEST_INOTIFY_NAMESPACE"
	if os.Getenv(inNamespace) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inNamespace+"=1")
		child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWUSER, UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}}
		out, err := child.CombinedOutput()
		if child.ProcessState == nil || strings.Contains(string(out), "cannot set the limit") {
			t.Skipf("no user namespace with its own limits: %v", err)
		}
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, []byte(stubCA), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		instances, watches string
		followed           bool
	}{{"2", "2", true}, {"1", "2", false}, {"2", "1", false}} {
		for name, limit := range map[string]string{"instances": c.instances, "watches": c.watches} {
			if err := os.WriteFile("/proc/sys/user/max_inotify_"+name, []byte(limit), 0); err != nil {
				t.Fatalf("cannot set the limit: %v", err)
			}
		}
		server, warning := xdsServer{caPEM: stubCA, caFile: file}, ""
		err := server.followCA(func(format string, args ...any) { warning = fmt.Sprintf(format, args...) })
		if err != nil || (server.caSecret != "") != c.followed || strings.Contains(warning, "fs.inotify.max_user_") == c.followed {
			t.Errorf("%+v: got the secret %q, the warning %q and %v", c, server.caSecret, warning, err)
		}
	}
}
