//go:build e2e && linux

package meshtraffic

import (
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// The script of `make mesh` uses fixed ports, so it gets its own namespaces.
func TestDemo(t *testing.T) {
	t.Parallel()
	output, err := command("unshare", "--net", "--pid", "--fork", "--kill-child",
		"sh", "-c", `ip link set lo up && ONCE=1 DIR=$1 "$2" "$3"`, "sh", t.TempDir(), root+"/dist/mesh", proccluster.Binary()).Run()
	must(t, err)
	_, counts, _ := strings.Cut(output, "requests:\n")
	if !strings.Contains(output, "403") || !strings.Contains(counts, "Hello from v1") {
		t.Errorf("want a denial and the responses of a canary release, got:\n%s", output)
	}
}
