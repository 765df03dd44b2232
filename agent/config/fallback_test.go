package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// Each row loads with a warning, and leaves the key with a usable value.
func TestToleratedValues(t *testing.T) {
	for _, row := range []struct{ text, key, want string }{
		{`log_rotate_duration = "0s"`, "log_rotate_duration", "24h0m0s"},
		{`log_rotate_max_files = -2`, "log_rotate_max_files", "-1"},
		{`reconnect_timeout = "0s"`, "reconnect_timeout", "72h0m0s"},
		{`gossip_lan { gossip_interval = "0s" }`, "gossip_lan.gossip_interval", "200ms"},
		{`gossip_wan { probe_interval = "0s" }`, "gossip_wan.probe_interval", "5s"},
		{`performance { raft_multiplier = 0 }`, "performance.raft_multiplier", "5"},
		{`limits { grpc_max_conns_per_client = -1 }`, "limits.grpc_max_conns_per_client", "0"},
		{`limits { http_max_conns_per_client = -1 }`, "limits.http_max_conns_per_client", "0"},
		{`limits { rpc_client_timeout = "0s" }`, "limits.rpc_client_timeout", "1m0s"},
		{`raft_trailing_logs = -1`, "raft_trailing_logs", "10240"},
		{`dns_config { service_ttl { web = "-1s" } }`, "dns_config.service_ttl", "map[web:0s]"},
		{`domain = ""`, "domain", "consul."},
		{`client_addr = ""`, "client_addr", ""},
		{`syslog_facility = ""`, "syslog_facility", "LOCAL0"},
		{`syslog_facility = "LOCAL9"`, "syslog_facility", "LOCAL9"},
		{`unix_sockets { user = "nobody-at-all" }`, "unix_sockets.user", "nobody-at-all"},
		{`retry_join_wan = ["10.0.0.1"]`, "retry_join_wan", "[]"},
		{`read_replica = true`, "read_replica", "false"},
		{`ports { server = -1 }`, "ports.server", "8300"},
		{`telemetry { statsd_address = "x" }`, "telemetry.statsd_address", ""},
		{`http_config { response_headers { "a b" = "c" } }`, "http_config.response_headers", "map[]"},
		{`auto_encrypt { tls = true ip_san = ["", "::1"] }`, "auto_encrypt.ip_san", "[::1]"},
		{`tls { defaults { tls_min_version = "" } }`, "tls.defaults.tls_min_version", "TLSv1_2"},
		{`tls { defaults { tls_min_version = "TLSv1_3" } https { tls_min_version = "" } }`, "tls.https.tls_min_version", "TLSv1_3"},
		{`tls { https { cert_file = "a" } }`, "tls.https.cert_file", ""},
		{`tls { https { tls_cipher_suites = "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256" } }`, "tls.https.tls_cipher_suites", ""},
	} {
		l, err := loadText(t, "a.hcl", row.text+` data_dir = "/x"`)
		if err != nil {
			t.Errorf("%s: %v", row.text, err)
			continue
		}
		values := map[string]any{}
		walk(reflect.ValueOf(l.Config).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) { values[key] = v.Interface() })
		checkEqual(t, row.text, fmt.Sprint(values[row.key]), row.want)
		name := row.key[strings.LastIndex(row.key, ".")+1:]
		if len(l.Warnings) != 1 || !strings.Contains(l.Warnings[0], name) || !strings.Contains(l.Warnings[0], "a.hcl:1") {
			t.Errorf("%s: warnings %q", row.text, l.Warnings)
		}
	}
}

// Every scalar key takes its empty or zero value, except those listed.
func TestZeroValues(t *testing.T) {
	var refused []string
	walk(reflect.ValueOf(Default()).Elem(), "", func(key string, _ reflect.StructField, v reflect.Value) {
		var text string
		switch {
		case strings.HasPrefix(key, "snapshot_agent."): // not part of a Consul agent's configuration
			return
		case v.Type() == durationType:
			text = `"0s"`
		case v.Kind() == reflect.String:
			text = `""`
		case v.CanInt(), v.CanUint(), v.CanFloat():
			text = "0"
		default:
			return
		}
		text = strings.ReplaceAll(key, ".", " { ") + " = " + text + strings.Repeat(" }", strings.Count(key, "."))
		if _, err := Load(Options{Fragments: []string{`data_dir = "/x"`, text}, Hostname: "h", Interfaces: oneInterface}); err != nil {
			refused = append(refused, key)
		}
	})
	checkEqual(t, "refused", refused, strings.Fields(`datacenter data_dir server_rejoin_age_max bind_addr ports.serf_lan
		ports.sidecar_max_port ports.expose_max_port gossip_wan.transport raft_logstore.wal.segment_size_mb raft_protocol
		check_output_max_size acl.down_policy acl.default_policy`))
}

func TestFallbackKeysExist(t *testing.T) {
	defaults := defaultValues(false)
	for key := range strings.FieldsSeq(defaultUnlessPositive + " " + defaultIfNegative + " " + zeroIfNegative) {
		if defaults[key] == nil {
			t.Errorf("%s is not a key", key)
		}
	}
}

func TestLastDefinitionWins(t *testing.T) {
	dir := write(t, map[string]string{
		"10.hcl": `services { name = "shop" port = 1 } checks { name = "c" ttl = "1s" }`,
		"90.hcl": `service { name = "shop" port = 2 address = "0.0.0.0" } check { id = "c" ttl = "2s" }`,
	})
	l := mustLoad(t, Options{Dev: true, Paths: []string{filepath.Join(dir, "10.hcl"), dir}})
	c := l.Config.Checks
	checkEqual(t, "definitions", []any{len(c.Services), c.Services[0].Port, c.Services[0].Address, len(c.Checks), c.Checks[0].TTL.String()},
		[]any{1, 2, "", 1, "2s"})
	checkEqual(t, "warnings", strings.Count(strings.Join(l.Warnings, "\n"), "duplicate ID"), 4)
}

func TestNamedFileWithOtherExtensionIsSkipped(t *testing.T) {
	dir := write(t, map[string]string{"consul.env": "A=b"})
	l := mustLoad(t, Options{Dev: true, Paths: []string{filepath.Join(dir, "consul.env")}})
	checkEqual(t, "warnings", strings.Count(strings.Join(l.Warnings, "\n"), "skipping file"), 1)
}

func TestNamedFileWithSecuritySettingsIsNotSkipped(t *testing.T) {
	for text, key := range map[string]string{
		`acl { enabled = true default_policy = "deny" }`: "acl",
		"\ufeff" + `{"ACL": {"enabled": true}}`:          "ACL",
		`log_level = "info" verify_incoming = true`:      "verify_incoming",
		`encrypt = "x"`:      "encrypt",
		`log_level = "info"`: "",
		``:                   "",
	} {
		dir := write(t, map[string]string{"agent.conf": text})
		_, err := Load(Options{Dev: true, Paths: []string{filepath.Join(dir, "agent.conf")}})
		if (err != nil) != (key != "") || err != nil && !strings.Contains(err.Error(), "security setting "+key) {
			t.Errorf("%s: got error %v, want one only for key %q", text, err, key)
		}
		mustLoad(t, Options{Dev: true, Paths: []string{dir}}) // a directory may hold backups and templates
	}
}

func TestVerifyIncomingRequiresKeyFile(t *testing.T) {
	for _, protocol := range []string{"defaults", "internal_rpc", "https"} {
		_, err := loadText(t, "a.hcl", `data_dir = "/x" tls { `+protocol+` { ca_file = "a" cert_file = "b" verify_incoming = true } }`)
		if err == nil || !strings.Contains(err.Error(), "key_file") {
			t.Errorf("%s: got %v, want an error that names key_file", protocol, err)
		}
	}
}
