//go:build linux

package migrate

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestCheckSandbox(t *testing.T) {
	dir := t.TempDir()
	script, ran := filepath.Join(dir, "check.sh"), filepath.Join(dir, "ran")
	if err := os.WriteFile(script, []byte("#!/bin/sh\n# not ping\ntouch "+ran+"\n/usr/bin/sudo -n true\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "data/checks/1"), `{"Check": {"CheckID": "api"}, "ChkType": {"ScriptArgs": ["ping", "db"], "Interval": 1}}`)
	check := func(args string) string { return `check { name = "c" interval = "1s" args = ` + args + ` }` }
	for config, want := range map[string]string{ // a regular expression for one warning; "" for none
		``: "",
		`log_file = "/var/log/lictor/" pid_file = "/run/lictor/pid" ca_file = "/etc/consul.d/ca.pem"`: "",
		`check { name = "c" interval = "1s" docker_container_id = "d" args = ["sudo"] }`:              "",

		`log_file = "/var/log/consul/"`:                       `read-only: /var/log/consul \(log_file\)`,
		`log_file = "/var/log/lictor2/agent.log"`:             `read-only: /var/log/lictor2 `,
		`pid_file = "/run/consul/pid"`:                        `read-only: /run/consul \(pid_file\)`,
		`addresses { http = "unix:///run/consul/http.sock" }`: `read-only: /run/consul \(addresses\)`,
		`data_dir = "/opt/consul"`:                            `read-only: /opt/consul \(data_dir\)`,
		`ca_file = "/home/consul/ca.pem"`:                     `hides /home.*: /home/consul/ca.pem \(tls\)\.`,
		`ui_config { dir = "/var/tmp/ui" }`:                   `empty directories: /var/tmp/ui `,
		`ca_file = "certs/ca.pem"`:                            `relative paths.*certs/ca.pem`,

		check(`["/usr/bin/true", "s3cret"]`):                               `also applies.*: check "c"`,
		check(`["sh", "-c", "df /home >/dev/null;sudo x s3cret"]`):         `privileges: sudo \(check "c"\)`,
		check(`["df", "/home"]`):                                           `hides /home.*: /home \(check "c"\)`,
		check(`["smartctl", "--device=/dev/sda"]`):                         `devices: /dev/sda `,
		check(fmt.Sprintf(`[%q]`, script)):                                 `privileges: sudo \(check "c"\)`,
		`service { name = "w" check { args = ["node"] interval = "1s" } }`: `compilers: node \(check of service "w"\)`,
		`watches = [{ type = "nodes" handler = "sudo reload" }]`:           `privileges: sudo \(watches\[0\]\)`,
		`watches = [{ type = "nodes" args = ["/root/reload"] }]`:           `hides /home.*: /root/reload \(watches\[0\]\)`,
		fmt.Sprintf("data_dir = %q", filepath.Join(dir, "data")):           `raw sockets: ping \(check "api"\)`,
	} {
		writeFile(t, filepath.Join(dir, "conf/a.hcl"), `data_dir = "/var/lib/lictor/test" bind_addr = "127.0.0.1" enable_local_script_checks = true`)
		writeFile(t, filepath.Join(dir, "conf/b.hcl"), config)
		loading := new(checkReport)
		k := &clusterCheck{checkReport: new(checkReport), config: loading.checkConfig([]string{filepath.Join(dir, "conf")}).Config}
		if k.config == nil {
			t.Fatalf("%s: %v", config, loading.Blockers)
		}
		k.checkSandbox(nil)
		got := ""
		for _, f := range k.Warnings {
			got += f.Problem + "\n"
		}
		if (got == "") != (want == "") || !regexp.MustCompile(want).MatchString(got) || len(k.Blockers) > 0 {
			t.Errorf("%s: got %q and the blockers %v, want %q", config, got, k.Blockers, want)
		}
		if strings.Contains(got, "s3cret") || strings.Contains(got, "/dev/null") || strings.Contains(got, `ping (check "c")`) {
			t.Errorf("%s: reports too much: %s", config, got)
		}
	}
	if _, err := os.Stat(ran); err == nil {
		t.Error("the script was executed")
	}
}

func TestSandboxReadsDebugConfig(t *testing.T) {
	const checks = `"Services": [{"Checks": [{"Name": "c", "ScriptArgs": ["sudo", "x"]}]}], "HTTPAddrs": ["tcp://127.0.0.1:8500", "unix:///run/consul/s"]`
	for _, text := range []string{
		`{"LogFile": "/var/log/consul/", "CAFile": "/home/c/ca.pem", "KeyFile": "hidden", ` + checks + `}`,
		`{"Logging": {"LogFilePath": "/var/log/consul/"}, "TLS": {"HTTPS": {"CAFile": "/home/c/ca.pem", "KeyFile": "hidden"}}, ` + checks + `}`,
	} {
		var fields map[string]any
		if err := json.Unmarshal([]byte(text), &fields); err != nil {
			t.Fatal(err)
		}
		var s sandbox
		s.addDebugConfig(fields)
		got := fmt.Sprint(s.found[limitReadOnly], s.found[limitHome], s.found[limitSetuid], s.found[limitRelative])
		if want := `[/run/consul (addresses) /var/log/consul (log_file)] [/home/c/ca.pem (tls)] [sudo (check "c")] []`; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
