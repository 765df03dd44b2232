//go:build e2e && linux

package meshtraffic

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"lictor/internal/test/kit/meshapp"
	"lictor/internal/test/kit/proccluster"
)

const grpcService = "grpc.testing.TestService/"

// grpcurl gets the schema by reflection, which is itself a bidirectional stream.
func grpcurl(addr, method, request, want string) error {
	output, err := command("grpcurl", "-plaintext", "-v", "-d", request, addr, grpcService+method).Run()
	if !strings.Contains(output, want) {
		return errors.Join(fmt.Errorf("%s %s: want %q in:\n%s", method, request, want, output), err)
	}
	if strings.Contains(want, "Code: ") {
		return nil
	}
	return err
}

func payload(base64 string) string { return `{"payload": {"body": "` + base64 + `"}}` }

// openStream returns a call on which two messages have each been echoed before the next was sent.
func openStream(t *testing.T, addr string) (*proccluster.Process, io.WriteCloser) {
	pipe := filepath.Join(t.TempDir(), "input")
	must(t, syscall.Mkfifo(pipe, 0o600))
	input, err := os.OpenFile(pipe, os.O_RDWR, 0) // does not wait for a reader
	must(t, err)
	t.Cleanup(func() { input.Close() })
	call := proccluster.StartProcess(t, "grpcurl", command("grpcurl", "-plaintext", "-d", "@", addr, grpcService+"FullDuplexCall").WithInput(pipe))
	for _, body := range []string{"AAAA", "BBBB"} {
		fmt.Fprintln(input, payload(body))
		must(t, call.WaitLog(body))
	}
	return call, input
}

func TestGRPC(t *testing.T) {
	denying := func(method string) string {
		return fmt.Sprintf(`{ Action = "deny", HTTP { PathExact = "/%s%s" } }, { Action = "allow", HTTP { PathPrefix = "/" } }`, grpcService, method)
	}
	forEachPair(t, "grpc", func(t *testing.T, m *mesh) {
		m.permit("web", denying("EmptyCall"))
		m.startAPI("api", meshapp.StartGRPC(t))
		addr := m.startWeb().upstream
		eventually(t, "a call succeeds", func() error { return grpcurl(addr, "UnaryCall", payload("AAAA"), `"body": "AAAA"`) })
		const failure, reported = `{"response_status": {"code": 5, "message": "no such café"}}`, "Code: NotFound\n  Message: no such café"
		must(t, grpcurl(addr, "UnaryCall", "{}", "Response trailers received:\nx-trailer: kept"))
		must(t, grpcurl(addr, "UnaryCall", failure, reported))
		must(t, grpcurl(addr, "FullDuplexCall", payload("AAAA")+failure, reported))
		must(t, grpcurl(addr, "HalfDuplexCall", "{}", "Code: Unimplemented"))
		call, input := openStream(t, addr)
		must(t, input.Close())
		expectCleanExit(t, call)

		must(t, grpcurl(addr, "EmptyCall", "{}", "Code: PermissionDenied"))
		call, input = openStream(t, addr)
		m.permit("web", denying("FullDuplexCall"))
		eventually(t, "the new intention applies", func() error { return grpcurl(addr, "EmptyCall", "{}", "received 1 response") })
		fmt.Fprintln(input, payload("CCCC"))
		input.Close()
		if exitCode(t, call) == 0 || strings.Contains(call.Log(), "CCCC") {
			t.Error("a stream continued after an intention had denied it")
		}
	})
}
