package main

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestNamesStayTextInTablesAndLists(t *testing.T) {
	const name = "cart\r\x1b[2K\nforged"
	a := newRealAgent(t, oneServer+`acl { enabled = true default_policy = "allow" tokens { initial_management = "root" } }`)
	put := func(path string, body map[string]any) {
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		a.putJSON("root", path, string(text))
	}
	put("/v1/catalog/register", map[string]any{"Node": name, "Address": "127.0.0.9",
		"Service": map[string]any{"Service": "cart", "ID": name, "Tags": []string{name}},
		"Check":   map[string]any{"CheckID": name, "Name": "up", "ServiceID": name, "Status": "critical", "Output": name}})
	put("/v1/acl/policy", map[string]any{"Name": "p", "Description": name, "Rules": "# cart\x1b[2K\n"})
	a.expect(0, "", "maint", "-token=root", "-enable", "-reason="+name)
	for _, line := range []string{"catalog nodes", "catalog services -tags", "catalog instances cart", "maint", "acl policy list -token=root",
		"acl policy read -token=root -name=p", "health history", "troubleshoot service cart"} {
		_, out, _ := a.lictor(strings.Fields(line)...)
		if !strings.Contains(out, "cart") || strings.ContainsAny(out, "\r\x1b") || strings.Contains(out, "\nforged") {
			t.Errorf("%s prints %q", line, out)
		}
	}
}

func TestJoinKeepsTheSecretOfACloudQuery(t *testing.T) {
	code, out, errOut := newRealAgent(t, oneServer).lictor("join", "provider=aws secret_access_key=s3cret")
	if code != 1 || !strings.Contains(errOut, "retry_join") || strings.Contains(out+errOut, "s3cret") {
		t.Errorf("exit %d:\n%s%s", code, out, errOut)
	}
}
