package local

import (
	"encoding/json"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"lictor/catalog"
)

// The directories in testdata were written by the versions they are named after. Each has web-1 with a sidecar and a TTL
// check, web-2 in maintenance mode, and the node check "disk".
const (
	recordedToken = "11111111-2222-3333-4444-555555555555"
	secondToken   = "bbbbbbbb-2222-2222-2222-222222222222"
	recordedTTL   = 12 * time.Hour
)

// openRecorded opens a copy of a recorded directory. Call it in a synctest bubble: it advances the clock to a time at which
// the TTLs of all recordings are running.
func openRecorded(t *testing.T, version string) *fixture {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", version))); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Until(time.Unix(1798200000, 0)))
	b := open(t, func(c *Config) { c.DataDir, c.Node.Node = dir, "c1" })
	t.Cleanup(b.Stop)
	return b
}

func (b *fixture) contents(dir string) map[string]string {
	all := map[string]string{}
	for _, path := range files(b.t, dir) {
		text, err := os.ReadFile(path)
		b.must(err)
		all[strings.TrimPrefix(path, dir)] = string(text)
	}
	return all
}

func (b *fixture) decode(path string, into any) {
	b.t.Helper()
	text, err := os.ReadFile(path)
	b.must(err)
	b.must(json.Unmarshal(text, into))
}

func TestRecordedDirectories(t *testing.T) {
	for _, version := range []string{"consul-1.21.4", "consul-1.7.3", "lictor-ef655cd"} {
		t.Run(version, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := openRecorded(t, version)
				if diff := cmp.Diff(b.contents("testdata/"+version), b.contents(b.DataDir)); diff != "" {
					t.Fatalf("opening changed the directory:\n%s", diff)
				}
				b.wantRecordedRows()
				if b.table.service("web-2").token != secondToken || b.table.check("disk").token != recordedToken {
					t.Error("registration tokens were lost")
				}
				if c, _ := b.runner.find("disk"); c.Remaining <= 0 || c.Remaining >= recordedTTL {
					t.Errorf("remaining TTL = %s", c.Remaining)
				}
				if c, ok := b.runner.find("service:web-1-sidecar-proxy:1"); !ok || c.Definition.Interval != sidecarInterval {
					t.Errorf("TCP check runs as %+v", c.Definition)
				}
				time.Sleep(recordedTTL)
				later := crash(t, b, nil)
				defer later.Stop()
				if got := later.CheckRow("disk").Status; got != catalog.Critical {
					t.Errorf("expired TTL check is %s", got)
				}

				b.must(b.DeregisterService(t.Context(), "web-1"))
				b.must(b.DeregisterService(t.Context(), "web-2"))
				b.must(b.DeregisterCheck(t.Context(), "disk"))
				if version == "consul-1.7.3" { // its files do not mark sidecars
					b.must(b.DeregisterService(t.Context(), "web-1-sidecar-proxy"))
				}
				if left := append(files(t, b.DataDir+"/services"), files(t, b.DataDir+"/checks")...); len(left) > 0 {
					t.Errorf("files left after deregistration: %v", left)
				}
			})
		})
	}
}

// wantRecordedRows compares the services and checks with the API responses of Consul 1.21.4.
func (b *fixture) wantRecordedRows() {
	var want struct {
		Services map[string]*catalog.Instance `json:"/v1/agent/services"`
		Checks   map[string]*catalog.Check    `json:"/v1/agent/checks"`
	}
	b.decode("testdata/consul-1.21.4.json", &want)
	sidecar := want.Services["web-1-sidecar-proxy"] // without its virtual IP and central defaults
	sidecar.TaggedAddresses, sidecar.Proxy.Config, sidecar.Proxy.MeshGateway.Mode = nil, nil, ""
	sidecar.Proxy.Upstreams[0].Config, sidecar.Proxy.Upstreams[0].MeshGateway.Mode = nil, ""
	for _, c := range want.Checks {
		if c.Type == catalog.TypeAlias { // has its target's status, but has not run yet
			c.Output = ""
		} else if c.Type != catalog.TypeTTL { // has not run yet
			c.Status, c.Output = catalog.Critical, ""
		}
		if b.persister.disk.md5Names { // not in Consul 1.7
			c.Interval, c.Timeout = "", ""
		}
	}
	diff := cmp.Diff(want.Services, b.Services(), cmpopts.EquateEmpty(), cmpopts.IgnoreFields(catalog.Instance{}, "Node"))
	if diff += cmp.Diff(want.Checks, b.Checks()); diff != "" {
		b.t.Error(diff)
	}
}

// TestWritesConsulFormat repeats the recorded registrations and compares the files with Consul's.
func TestWritesConsulFormat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Unix(1798202984, 0).Add(-recordedTTL)))
		b := open(t, func(c *Config) { c.DataDir, c.Node.Node = t.TempDir(), "c1" })
		defer b.Stop()
		sidecar := &catalog.ServiceDefinition{Port: 15950, Proxy: &catalog.Proxy{Upstreams: []catalog.Upstream{{DestinationName: "db", LocalBindPort: 15904}}}}
		b.register(&catalog.ServiceDefinition{ID: "web-1", Name: "web", Port: 15903, Tags: []string{"blue"}, Meta: map[string]string{"v": "1"},
			Token: recordedToken, Check: ttl(recordedTTL), Connect: &catalog.ConnectDefinition{SidecarService: sidecar}})
		b.register(&catalog.ServiceDefinition{ID: "web-2", Name: "web", Port: 15905, Token: secondToken})
		b.must(b.RegisterCheck(t.Context(), &catalog.CheckDefinition{Name: "disk", TTL: catalog.Duration(recordedTTL)}, recordedToken))
		b.must(b.UpdateCheck(t.Context(), "disk", catalog.Passing, "fine"))
		b.must(b.UpdateCheck(t.Context(), "service:web-1", catalog.Passing, "up"))
		b.must(b.SetServiceMaintenance(t.Context(), "web-2", true, "repair", recordedToken))

		written := b.contents(b.DataDir)
		if len(written) != 10 {
			t.Errorf("wrote %d files, want 10", len(written))
		}
		zero := cmpopts.IgnoreMapEntries(func(_ string, v any) bool {
			return v == nil || reflect.ValueOf(v).IsZero() || reflect.DeepEqual(v, []any{})
		})
		for name := range written {
			var want, got map[string]any
			b.decode("testdata/consul-1.21.4"+name, &want)
			b.decode(b.DataDir+name, &got)
			for _, file := range []map[string]any{want, got} {
				for _, redundant := range [][2]string{{"Service", "Name"}, {"ChkType", "Name"}, {"ChkType", "CheckID"}, {"Check", "Output"}} {
					object, _ := file[redundant[0]].(map[string]any)
					delete(object, redundant[1])
				}
			}
			if diff := cmp.Diff(want, got, zero); diff != "" {
				t.Errorf("%s:\n%s", name, diff)
			}
		}
	})
}

func TestH2PingTLSIsExplicit(t *testing.T) {
	for want, useTLS := range map[string]*bool{`"H2PingUseTLS":true`: nil, `"H2PingUseTLS":false`: new(false)} {
		text, err := json.Marshal(&storedCheck{catalog.CheckDefinition{H2PING: "web:443", H2PingUseTLS: useTLS}})
		if !strings.Contains(string(text), want) {
			t.Errorf("got %s, %v; want %s", text, err, want)
		}
	}
}

func TestProxyModeIsWrittenOnlyIfSet(t *testing.T) {
	for mode, want := range map[string]string{
		"":       `"Proxy":{"MeshGateway":{},"Expose":{}}`,
		"direct": `"Proxy":{"MeshGateway":{},"Expose":{},"Mode":"direct"}`,
	} {
		text, err := json.Marshal(&storedService{catalog.ServiceDefinition{Name: "web", Proxy: &catalog.Proxy{Mode: mode}}})
		if !strings.Contains(string(text), want) {
			t.Errorf("got %s, %v; want %s", text, err, want)
		}
	}
}

func TestMixedFileNames(t *testing.T) {
	for wantPort, modified := range map[int]int64{1: 1000, 2: 3000} {
		b := open(t, func(c *Config) { c.DataDir = t.TempDir() })
		b.register(&catalog.ServiceDefinition{Name: "web", Port: 1})
		b.must(os.Chtimes(b.persister.disk.servicePath("web"), time.Time{}, time.Unix(2000, 0)))
		b.persister.disk.md5Names = true
		b.register(&catalog.ServiceDefinition{Name: "web", Port: 2, Check: ttl(time.Hour)})
		b.must(os.Chtimes(b.persister.disk.servicePath("web"), time.Time{}, time.Unix(modified, 0)))
		b.Stop()

		c := open(t, func(c *Config) { c.DataDir = b.DataDir })
		defer c.Stop()
		if row, _ := c.Service("web"); row == nil || row.Port != wantPort || len(c.Checks()) != 1 {
			t.Errorf("got %+v with %d checks, want port %d with 1", row, len(c.Checks()), wantPort)
		}
		c.must(c.DeregisterService(t.Context(), "web"))
		if left := files(t, c.DataDir); len(left) > 0 {
			t.Errorf("files left after deregistration: %v", left)
		}
	}
}

func TestSkippedServiceKeepsItsChecks(t *testing.T) {
	b := open(t, func(c *Config) { c.DataDir = t.TempDir() })
	defer b.Stop()
	b.register(&catalog.ServiceDefinition{Name: "web", Address: "0.0.0.0", Check: ttl(time.Hour)})
	c := crash(t, b, nil)
	defer c.Stop()
	if left := files(t, c.DataDir); len(c.Services())+len(c.Checks()) != 0 || len(left) != 2 {
		t.Errorf("services %v, checks %v, files %v; want only the two files", c.Services(), c.Checks(), left)
	}
}

func TestLongestTTLSurvivesRestart(t *testing.T) {
	b := open(t, func(c *Config) { c.DataDir = t.TempDir() })
	defer b.Stop()
	b.register(&catalog.ServiceDefinition{Name: "web", Check: ttl(math.MaxInt64)})
	c := crash(t, b, nil)
	defer c.Stop()
	if got, ok := c.runner.find("service:web"); !ok || got.Definition.TTL != math.MaxInt64 {
		t.Errorf("restored check: %+v", got.Definition)
	}
}
