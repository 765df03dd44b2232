//go:build e2e && linux

package counterparts

import (
	"crypto/rand"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

const (
	bucketURL   = "http://127.0.0.1:9000/backups" // as in the manual
	s3AccessKey = "backup"
	s3SecretKey = "backup-secret"
	s3PartSize  = 16 << 20
)

var savedBackup = regexp.MustCompile(`backup saved and verified.* name="?([^\s"]+)`)

func TestSeaweedFS(t *testing.T) {
	if !isolated(t, "AWS_ACCESS_KEY_ID="+s3AccessKey, "AWS_SECRET_ACCESS_KEY="+s3SecretKey, "AWS_EC2_METADATA_DISABLED=true") {
		return
	}
	startSeaweedFS(t)
	a := proccluster.NewAgent(t, "server", map[string]any{"server": true, "bootstrap_expect": 1, "disable_update_check": true})
	a.HCL = "# filled by reloads"
	proccluster.Must(t, a.Start())
	proccluster.Must(t, a.WaitReady())
	b := &bucketBackups{t: t, agent: a, example: blockUnder(t, "docs/operations/backup.md", "## Scheduled backups")}

	// The first backup, and the first under a new static name, start at once. Only the last step has a short interval, because a
	// reload that interrupts one backup can delay the next.
	t.Log("small backups")
	first := b.save(1, "")[0]
	b.restore(first, false)
	b.save(1, `aws_storage { s3_static_snapshot_name = "small.snap" }`)
	b.restore("small.snap", false)

	t.Log("a static backup of two parts")
	const valueSize = 500_000
	for i := range s3PartSize/valueSize + 2 {
		value := make([]byte, valueSize)
		rand.Read(value)
		proccluster.Must(t, a.Put(fmt.Sprint("data/", i), string(value)))
	}
	b.save(1, `aws_storage { s3_static_snapshot_name = "large.snap" }`)
	b.restore("large.snap", true)

	t.Log("backups of two parts, and their retention")
	names := b.save(3, `snapshot { interval = "2s" retain = 2 }`)
	objects := b.list() // with the static backups, and perhaps one that the last reload interrupted
	if len(objects) < 4 || len(objects) > 5 || b.find(first) != nil || b.find(names[0]) != nil {
		t.Errorf("after the backups %s and %v, the bucket has %v, want the last two and the static ones", first, names, objects)
	}
	b.restore(names[len(names)-1], true)
}

func startSeaweedFS(t *testing.T) {
	dir := t.TempDir()
	identities := fmt.Sprintf(`{"identities": [{"name": "backup", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`,
		s3AccessKey, s3SecretKey)
	proccluster.Must(t, os.WriteFile(filepath.Join(dir, "s3.json"), []byte(identities), 0o600))
	args := []string{"server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.", "-s3", "-s3.port=9000", "-s3.config=s3.json",
		"-master.telemetry=false", "-master.volumeSizeLimitMB=256", "-volume.max=50"}
	// SeaweedFS has Unix sockets with fixed names in /tmp, through which two instances would reach each other. So dir replaces its
	// /tmp. The program is opened before that, because it may be installed there.
	wrapper := []string{"unshare", "--mount", "sh", "-ec", `exec 3<"$(command -v "$0")"; mount --bind . /tmp; cd /tmp; exec /proc/self/fd/3 "$@"`}
	command := proccluster.Command{Wrapper: wrapper, Path: "weed", Args: args, Dir: dir, Env: []string{"HOME=/tmp", "PATH=" + os.Getenv("PATH")}}
	startProgram(t, command, func() error {
		_, err := s3Request("-X", "PUT", bucketURL)
		return err
	})
	proccluster.Eventually(t, "SeaweedFS stores an object", func() error {
		_, err := s3Request("-X", "PUT", "--data-binary", strings.Repeat("x", 4096), "-H", "Content-Type: text/plain", bucketURL+"/probe")
		return err
	})
}

// s3Request runs curl as an S3 client that shares no code with the agent.
func s3Request(args ...string) (string, error) {
	flags := []string{"-sS", "--fail-with-body", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", s3AccessKey + ":" + s3SecretKey,
		"-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"}
	return proccluster.Command{Path: "curl", Args: append(flags, args...)}.Run()
}

// bucketBackups is an agent that writes backups to the manual's bucket.
type bucketBackups struct {
	t       *testing.T
	agent   *proccluster.Agent
	example string // the manual's snapshot_agent block
	marker  string // value of a key in the latest backups
}

type s3Object struct {
	Key  string
	Size int
}

// save turns on backups with further settings of snapshot_agent, until at least n have succeeded. It returns their names.
func (b *bucketBackups) save(n int, settings string) (names []string) {
	b.t.Helper()
	b.marker = rand.Text()
	proccluster.Must(b.t, b.agent.Put("drill/message", b.marker))
	start := len(b.agent.Log())
	b.reload(b.example + "snapshot_agent { " + settings + " }\n")
	proccluster.Eventually(b.t, "the backups are saved", func() error {
		log := b.agent.Log()[start:]
		if strings.Contains(log, "backup failed") {
			return proccluster.Permanent(fmt.Errorf("a backup failed: %s", log))
		}
		names = nil
		for _, match := range savedBackup.FindAllStringSubmatch(log, -1) {
			names = append(names, match[1])
		}
		if len(names) < n {
			return fmt.Errorf("%d of %d are saved", len(names), n)
		}
		return nil
	})
	b.reload("")
	return names
}

func (b *bucketBackups) reload(hcl string) {
	b.t.Helper()
	b.agent.HCL = hcl
	proccluster.Must(b.t, b.agent.WriteConfig())
	proccluster.Must(b.t, b.agent.Call("PUT", "/v1/agent/reload", nil, nil))
}

// list returns the objects under the default prefix.
func (b *bucketBackups) list() []s3Object {
	b.t.Helper()
	text, err := s3Request(bucketURL)
	proccluster.Must(b.t, err)
	var listing struct{ Contents []s3Object }
	proccluster.Must(b.t, xml.Unmarshal([]byte(text), &listing))
	return slices.DeleteFunc(listing.Contents, func(o s3Object) bool { return !strings.HasPrefix(o.Key, "consul-snapshot/") })
}

// find returns the object of a backup, or nil.
func (b *bucketBackups) find(name string) *s3Object {
	b.t.Helper()
	for _, o := range b.list() {
		if o.Key == "consul-snapshot/"+name {
			return &o
		}
	}
	return nil
}

// restore downloads a backup, and follows the manual's drill with it.
func (b *bucketBackups) restore(name string, multipart bool) {
	b.t.Helper()
	o := b.find(name)
	if o == nil || (o.Size > s3PartSize) != multipart {
		b.t.Fatalf("the bucket has %v, want %s (multipart: %t)", b.list(), name, multipart)
	}
	file := filepath.Join(b.t.TempDir(), "backup.snap")
	_, err := s3Request("-o", file, bucketURL+"/"+o.Key)
	proccluster.Must(b.t, err)
	for _, args := range [][]string{{"kv", "delete", "drill/message"}, {"snapshot", "restore", file}} {
		_, err := b.agent.CLI(args...).Run()
		proccluster.Must(b.t, err)
	}
	if got, err := b.agent.Get("drill/message"); err != nil || got != b.marker {
		b.t.Fatalf("after restoring %s: got %q, %v, want %q", name, got, err, b.marker)
	}
}
