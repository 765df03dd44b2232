package main

import (
	"os"
	"strings"
	"testing"

	"lictor/agent/config"
)

func TestFilesWithUTF8ByteOrderMark(t *testing.T) {
	const reader = "00000000-1111-4222-8333-444444444444"
	a := newRealAgent(t, oneServer+`acl { enabled = true default_policy = "deny" tokens { initial_management = "`+managementToken+`" } }`)
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"token":        managementToken,
		"service.json": `{"service": {"name": "web"}}`,
		"policy.hcl":   "key_prefix \"\" { policy = \"read\" }\r\noperator = \"\"", // the empty rule must not disable the other
	} {
		if err := os.WriteFile(name, []byte("\ufeff"+text+"\r\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a.expectOutput(0, "kv put -token-file token color blue")
	a.expectOutput(0, "services register -token-file token service.json", "Registered service: web")
	a.expectOutput(0, "acl policy create -token-file token -name reader -rules @policy.hcl")
	a.expectOutput(0, "acl token create -token-file token -policy-name reader -secret "+reader)
	a.expectOutput(0, "kv get -token "+reader+" color", "blue")
}

func TestWatchPassingOnlyTakesASeparateValue(t *testing.T) {
	a := newRealAgent(t, oneServer+`service { name = "web" check { ttl = "1h" } }`)
	a.expectOutput(0, "watch -type service -service web -passingonly false", `"critical"`)
	if code, out, _ := a.lictor(strings.Fields("watch -type service -service web -passingonly true")...); code != 0 || strings.TrimSpace(out) != "[]" {
		t.Errorf("exit code %d, output %q; want no instances", code, out)
	}
}

func TestCheckOutputMaxSizeFlag(t *testing.T) {
	options, err := config.FromFlags([]config.FlagValue{{Name: "dev"}, {Name: "check_output_max_size", Value: "8192"}})
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := config.Load(options)
	if err != nil {
		t.Fatal(err)
	}
	if got := loaded.Config.Checks.OutputMaxSize; got != 8192 {
		t.Errorf("check_output_max_size is %d, want 8192", got)
	}
}
