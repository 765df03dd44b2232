package config

import (
	"fmt"
	"strings"
	"testing"
)

const (
	blockFormat   = `http_config { block_endpoints = [%q] }`
	excludeFormat = `kv_replication { datacenter = "dc2" prefix { source = "a/" exclude = [%q] } }`
	denyFormat    = `config_entries { bootstrap = [{ Kind = "service-intentions" Name = "web"
		Sources = [{ Name = "a" Permissions = [{ Action = "deny" HTTP { PathPrefix = %q } }] }] }] }`
)

func TestBlockedEndpointsCoverWhatTheyMean(t *testing.T) {
	for written, want := range map[string]string{
		"/v1/kv/a/": "/v1/kv/a/", "/v1/kv/a.": "/v1/kv/a.", "/v1/kv/a/**": "/v1/kv/a/", "v1/acl": "/v1/acl", "debug/*": "/debug/", "*": "/",
	} {
		c := mustLoad(t, Options{Dev: true, Fragments: []string{fmt.Sprintf(blockFormat, written)}}).Config
		checkEqual(t, written, c.HTTP.Config.Block, []string{want})
		if widened := c.WidenedPrefixes(); (len(widened) > 0) != (written != want) {
			t.Errorf("%s: the upgrade checks would name %q", written, widened)
		}
	}
}

func TestPatternsThatNoPrefixStandsForAreErrors(t *testing.T) {
	for _, c := range []struct{ format, value, want string }{
		{blockFormat, "/v1/kv/*/secret", "only a last * is a wildcard"},
		{blockFormat, "/v1/acl.*", "only a last * is a wildcard"},
		{excludeFormat, "a/*/secret/", "only a last * is a wildcard"},
		{excludeFormat, "a/*.pem", "only a last * is a wildcard"},
		{excludeFormat, "a/b/.*", "only a last * is a wildcard"},
		{excludeFormat, "a/*", "no keys would be replicated"},
		{denyFormat, "/admin/*", `write PathPrefix = "/admin/"`},
	} {
		_, err := Load(Options{Dev: true, Fragments: []string{fmt.Sprintf(c.format, c.value)}})
		if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), c.value) {
			t.Errorf("%s: got %v, want %q", c.value, err, c.want)
		}
	}
}

// Client agents often share a file with the servers, but never store its entries.
func TestClientAgentStartsWithAPatternInABootstrapDeny(t *testing.T) {
	mustLoad(t, Options{Fragments: []string{fmt.Sprintf("data_dir = %q", t.TempDir()), fmt.Sprintf(denyFormat, "/admin/*")}})
}

func TestWidenedPrefixesAreListedAsWritten(t *testing.T) {
	fragments := []string{fmt.Sprintf(excludeFormat, "a/b/*"), `telemetry { prefix_filter = ["-consul.*", "+consul.raft.*", "+consul.kvs"] }`}
	c := mustLoad(t, Options{Dev: true, Fragments: fragments}).Config
	checkEqual(t, "widened", c.WidenedPrefixes(), []string{"a/b/*", "-consul.*", "+consul.raft.*"})
	checkEqual(t, "allowed", c.Telemetry.Allowed, []string{"consul.raft.", "consul.kvs"})
}
