package testcluster

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

const importConfig = `connect { enabled = true }
	acl { enabled = true default_policy = "deny" tokens {
		initial_management = "11111111-2222-3333-4444-555555555555" default = "11111111-2222-3333-4444-555555555555" } }`

func readRecording(c *Cluster, version, suffix string) string {
	b, err := os.ReadFile("testdata/consul-" + version + "-rich." + suffix)
	if err != nil {
		c.Fatal(err)
	}
	return string(b)
}

func decodeJSON[T any](c *Cluster, text string) (v T) {
	c.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		c.Fatalf("%v: %s", err, text)
	}
	return v
}

// runImported restores a recorded snapshot into servers new1, new2 and so on. The fake clock is set to just after the recording,
// when its tokens and certificates are valid.
func runImported(t *testing.T, version string, servers int, test func(c *Cluster, warnings []string)) {
	Run(t, 0, 0, importConfig, func(c *Cluster) {
		c.Sleep(time.Until(time.Date(2026, 12, 25, 1, 0, 0, 0, time.UTC)))
		for i := range servers {
			c.Add(fmt.Sprintf("new%d", i+1), true, fmt.Sprintf("bootstrap_expect = %d", servers))
		}
		c.WaitStable()
		c.Leader().Get("/v1/agent/connect/ca/leaf/web") // caches a certificate of the CA that the restore replaces
		a := c.Leader().Request("PUT", "/v1/snapshot", readRecording(c, version, "snap"))
		c.Sleep(time.Minute)
		test(c, decodeJSON[struct{ Warnings []string }](c, a.Body).Warnings)
	})
}

// flattenJSON stores the non-zero scalars of v by path. It omits the new server and the policies of legacy tokens.
func flattenJSON(into map[string]any, path string, v any) {
	switch v := v.(type) {
	case nil:
	case map[string]any:
		for name, field := range v {
			flattenJSON(into, path+"."+name, field)
		}
	case []any:
		v = slices.DeleteFunc(v, func(item any) bool {
			m, _ := item.(map[string]any)
			return m["Node"] == "new1" || strings.HasPrefix(fmt.Sprint(m["Name"]), "legacy-")
		})
		for i, item := range v {
			if path == "/v1/acl/tokens" || path == "/v1/acl/policies" { // their order is unspecified
				i = int(item.(map[string]any)["CreateIndex"].(float64))
			}
			flattenJSON(into, path+"."+strconv.Itoa(i), item)
		}
	default:
		if !reflect.ValueOf(v).IsZero() {
			into[path] = v
		}
	}
}

func TestConsulImportMatchesRecordedContents(t *testing.T) {
	t.Parallel()
	const common = `^/v1/(config|connect/intentions).*\.Hash$` + // Lictor computes its own hashes
		`|^/v1/acl/(policies\.[45]|policy/00000000-.*)\.(Hash|Rules)$` + // and has its own text for built-in policies
		`|^/v1/query/.*\.Index$` // the response's index is above the snapshot's
	const upgraded = `|^/v1/discovery-chain/web\.Chain\.(Nodes|Targets|StartNode|Partition|AutoVirtualIPs)` + // 1.21 adds partitions
		`|\.consul-virtual\.|^/v1/acl/tokens\.\d+\.SecretID$` + // and these fields
		`|(\.Node|/nodes\.\d|^/v1/connect/intentions.*)\.(Create|Modify)Index$` + // not saved, or now shared by an entry
		`|^/v1/acl/policies\.(6[1-9]|[7-9]\d)\.` + // the leader adds builtin/global-read-only, above the snapshot's index
		`|^/v1/acl/tokens\.25\.(Legacy|Hash)$`
	for version, want := range map[string]struct {
		index           int
		warning, differ string
	}{
		"1.21": {94, "", common},
		"1.7":  {60, `changed legacy token "49863cda-`, common + upgraded},
	} {
		t.Run(version, func(t *testing.T) {
			runImported(t, version, 1, func(c *Cluster, warnings []string) {
				if len(warnings) != min(len(want.warning), 1) || !strings.HasPrefix(strings.Join(warnings, ""), want.warning) {
					c.Errorf("warnings: %q", warnings)
				}
				recorded, got := map[string]any{}, map[string]any{}
				for path, body := range decodeJSON[map[string]any](c, readRecording(c, version, "contents.json")) {
					a := c.Leader().Request("GET", path, "")
					flattenJSON(recorded, path, body)
					flattenJSON(got, path, decodeJSON[any](c, a.Body))
					if index, err := strconv.Atoi(a.Header.Get("X-Consul-Index")); err == nil && index <= want.index {
						c.Errorf("%s: index %d is not above the snapshot's", path, index)
					}
				}
				// These depend on the order of past writes and are not in the snapshot.
				delete(recorded, "/v1/catalog/gateway-services/in.0.ServiceKind")
				delete(recorded, "/v1/catalog/gateway-services/in.0.ModifyIndex")
				delete(got, "/v1/catalog/gateway-services/in.0.ModifyIndex")
				compareFlattened(c, got, recorded, regexp.MustCompile(want.differ))
			})
		})
	}
}

// compareFlattened requires equal values except at paths that match differ. Even there, a ModifyIndex must not decrease.
func compareFlattened(c *Cluster, got, want map[string]any, differ *regexp.Regexp) {
	for path, v := range got {
		if want[path] == nil && !differ.MatchString(path) {
			c.Errorf("%s: unexpected %v", path, v)
		}
	}
	for path, v := range want {
		index, _ := got[path].(float64)
		if got[path] != v && !differ.MatchString(path) || strings.HasSuffix(path, ".ModifyIndex") && index < v.(float64) {
			c.Errorf("%s: got %#v, want %#v", path, got[path], v)
		}
	}
}

// A proxy that trusts any one of Consul's roots, even the rotated one, accepts certificates signed after the import.
func TestConsulImportSignsWithConsulCA(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"1.21", "1.7"} {
		runImported(t, version, 1, func(c *Cluster, _ []string) {
			contents := decodeJSON[map[string]json.RawMessage](c, readRecording(c, version, "contents.json"))
			recorded := decodeJSON[struct {
				TrustDomain string
				Roots       []struct{ RootCert string }
			}](c, string(contents["/v1/connect/ca/roots"]))
			leaf := decodeJSON[struct{ CertPEM, PrivateKeyPEM string }](c, c.Leader().Get("/v1/agent/connect/ca/leaf/web"))
			pair, err := tls.X509KeyPair([]byte(leaf.CertPEM), []byte(leaf.PrivateKeyPEM))
			if err != nil {
				c.Fatal(err)
			}
			if pair.Leaf.URIs[0].Host != recorded.TrustDomain || time.Until(pair.Leaf.NotAfter).Round(time.Hour) != 48*time.Hour {
				c.Errorf("%s: certificate for %s until %s", version, pair.Leaf.URIs, pair.Leaf.NotAfter)
			}
			for i, root := range recorded.Roots {
				opts := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
				opts.Roots.AppendCertsFromPEM([]byte(root.RootCert))
				opts.Intermediates.AppendCertsFromPEM([]byte(leaf.CertPEM))
				if _, err := pair.Leaf.Verify(opts); err != nil {
					c.Errorf("%s: root %d: %v", version, i, err)
				}
			}
		})
	}
}

func TestConsulImportKeepsLegacyTokenPermissions(t *testing.T) {
	t.Parallel()
	runImported(t, "1.7", 1, func(c *Cluster, _ []string) {
		for request, want := range map[string]int{"GET app/a": http.StatusOK, "PUT app/a": http.StatusForbidden, "GET secret/s": http.StatusForbidden} {
			method, key, _ := strings.Cut(request, " ")
			if a := c.Leader().Request(method, "/v1/kv/"+key+"?token=a2ff7193-2bd0-42f3-39ff-1dc60d09bf70", ""); a.Status != want {
				c.Errorf("%s: %d %s", request, a.Status, a.Body)
			}
		}
	})
}

func TestConsulImportGracePeriodSurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	runImported(t, "1.21", 3, func(c *Cluster, _ []string) {
		expect := func(path, text string, want bool) {
			c.Helper()
			if a := c.Leader().Request("GET", path, ""); !a.OK() || strings.Contains(a.Body, text) != want {
				c.Fatalf("%s should contain %s: %t, got %s", path, text, want, a.Body)
			}
		}
		const session = "2c835047-0cd1-387b-8271-caf64d6627ae"
		c.Leader().Kill()
		c.Sleep(3 * time.Minute)
		expect("/v1/health/service/web?passing", `"web-1"`, true)
		expect("/v1/catalog/nodes", `"s1"`, true)
		client := c.Add("c1", false, `node_id = "f55a84b4-1276-d3e9-8a49-b436901e0a58"`)
		c.Sleep(4 * time.Minute)
		expect("/v1/kv/app/lock", session, true)
		expect("/v1/catalog/nodes", `"s1"`, false)
		expect("/v1/catalog/nodes", `"ext1"`, true)
		client.Quit()
		c.Sleep(10 * time.Second)
		expect("/v1/kv/app/lock", session, false)
	})
}
