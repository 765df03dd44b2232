package config

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// secretForms has the keys that are shown without their credentials, each with a value that holds one.
var secretForms = map[string]string{
	"check.http":                       "https://user:%s@example.com/?token=%[1]s",
	"check.tcp":                        "postgres://user:%s@db:5432",
	"check.udp":                        "udp://user:%s@db:5432",
	"check.grpc":                       "user:%s@db:5432",
	"check.h2ping":                     "https://user:%s@db:5432",
	"retry_join":                       "provider=aws secret_access_key=%s",
	"retry_join_wan":                   "provider=aws secret_access_key=%s",
	"ui_config.metrics_proxy.base_url": "https://user:%s@example.com",
}

// publicKeys lists the text keys that Sanitized shows, by the reason why they hold no secret. A key covers those below it.
var publicKeys = map[string]string{
	"a name": `alt_domain auto_encrypt.dns_san autopilot.redundancy_zone_tag autopilot.upgrade_version_tag datacenter domain node_id node_name
		check.alias_node check.alias_service check.docker_container_id check.os_service check.tls_server_name http_config.allowed_hosts
		kv_replication.datacenter kv_replication.prefix primary_datacenter segment segments server_name telemetry.dogstatsd_tags
		telemetry.metrics_prefix telemetry.prefix_filter ui_config.metrics_proxy.add_headers.name unix_sockets`,
	"an address": `auto_encrypt.ip_san http_config.allow_write_http_from primary_gateways recursors serf_lan_allowed_cidrs serf_wan_allowed_cidrs
		telemetry.dogstatsd_addr telemetry.statsd_address telemetry.statsite_address`,
	"a path": `check.shell data_dir http_config.block_endpoints log_file pid_file token_dirs ui_config.content_path ui_config.dir
		ui_config.metrics_provider_files ui_config.metrics_proxy.path_allowlist
		tls.defaults.ca_file tls.defaults.ca_path tls.defaults.cert_file
		tls.grpc.ca_file tls.grpc.ca_path tls.grpc.cert_file
		tls.https.ca_file tls.https.ca_path tls.https.cert_file
		tls.internal_rpc.ca_file tls.internal_rpc.ca_path tls.internal_rpc.cert_file`,
	"one of a few words": `acl.default_policy acl.down_policy check.method connect.ca_provider default_intention_policy dns_config.recursor_strategy
		experiments limits.request_limits.mode log_level raft_logstore.backend revision syslog_facility ui_config.metrics_provider
		version_metadata version_prerelease
		tls.defaults.tls_cipher_suites tls.defaults.tls_min_version
		tls.grpc.tls_cipher_suites tls.grpc.tls_min_version
		tls.https.tls_cipher_suites tls.https.tls_min_version
		tls.internal_rpc.tls_cipher_suites tls.internal_rpc.tls_min_version`,
	"the catalog shows it": `check.id check.name check.notes check.service_id check.status node_meta service.address service.id service.kind
		service.locality service.meta service.name service.ports service.proxy service.socket_path service.tagged_addresses service.tags`,
	"it is meant for browsers and other clients": `http_config.response_headers ui_config.dashboard_url_templates ui_config.metrics_provider_options_json`,
}

// Every key that takes text gets a marker, so a new one fails until it is hidden or listed in publicKeys.
func TestSanitizedShowsOnlyPublicKeys(t *testing.T) {
	c := Default()
	m := &marker{depth: map[reflect.Type]int{}}
	m.fill(reflect.ValueOf(c).Elem(), "")
	shown, err := json.Marshal(c.Sanitized())
	if err != nil {
		t.Fatal(err)
	}
	var public []string
	for _, keys := range publicKeys {
		public = append(public, strings.Fields(keys)...)
	}
	slices.Sort(m.keys)
	shownKeys := slices.DeleteFunc(slices.Compact(m.keys), func(key string) bool { return !strings.Contains(string(shown), markerOf(key)) })
	for _, key := range shownKeys {
		if !covers(public, key) {
			t.Errorf("/v1/agent/self shows %s: add \",secret\" to its debug tag, or list it in publicKeys", key)
		}
	}
	for _, key := range public {
		if !slices.ContainsFunc(shownKeys, func(shown string) bool { return covers([]string{key}, shown) }) {
			t.Errorf("%s is not shown: remove it from publicKeys", key)
		}
	}
}

func markerOf(key string) string { return "~" + key + "~" }

// A marker puts the name of each text key into its value.
type marker struct {
	keys  []string
	depth map[reflect.Type]int // ends the nesting of sidecars
}

func (m *marker) fill(v reflect.Value, key string) {
	switch t := v.Type(); t.Kind() {
	case reflect.String, reflect.Interface:
		m.keys = append(m.keys, key)
		text := fmt.Sprintf(cmp.Or(secretForms[key], "%s"), markerOf(key))
		v.Set(reflect.ValueOf(text).Convert(t))
	case reflect.Pointer:
		if m.depth[t.Elem()] < 2 {
			v.Set(reflect.New(t.Elem()))
			m.fill(v.Elem(), key)
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 2, 2))
		m.fill(v.Index(0), key)
		m.fill(v.Index(1), key)
		if key == "check.args" {
			v.Index(0).SetString("program")
		}
	case reflect.Map:
		value := reflect.New(t.Elem()).Elem()
		m.fill(value, key)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.ValueOf("private_key"), value)
	case reflect.Struct:
		m.depth[t]++
		m.fillFields(v, cmp.Or(definitions()[t], key))
		m.depth[t]--
	}
}

func (m *marker) fillFields(v reflect.Value, key string) {
	for i := range v.NumField() {
		switch name, option, _ := strings.Cut(v.Type().Field(i).Tag.Get("config"), ","); {
		case option == "inline":
			m.fill(v.Field(i), key)
		case name != "" && name != "-":
			m.fill(v.Field(i), strings.TrimPrefix(key+"."+name, "."))
		}
	}
}

func TestSanitizedKeepsOnlyTheProgramOfAScript(t *testing.T) {
	for args, want := range map[string]string{
		`"/bin/mysqladmin", "ping", "-psecret"`: `["/bin/mysqladmin","hidden","hidden"]`,
		`"mysqladmin ping -psecret"`:            `["hidden"]`,
	} {
		hcl := `enable_local_script_checks = true check { name = "db" interval = "1s" args = [` + args + `] }`
		c := mustLoad(t, Options{Dev: true, Fragments: []string{hcl}}).Config
		shown, err := json.Marshal(c.Sanitized()["Checks"])
		if err != nil || !strings.Contains(string(shown), `"ScriptArgs":`+want) {
			t.Errorf("%s: got %s, %v", args, shown, err)
		}
		if !strings.Contains(fmt.Sprint(c.Checks.Checks[0].ScriptArgs), "-psecret") {
			t.Errorf("%s: the check has lost its arguments", args)
		}
	}
}
