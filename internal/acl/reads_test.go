package acl

import (
	"errors"
	"strings"
	"testing"
)

// A read that is meant to take away a write, but would not, keeps its meaning in a stored policy and is refused in a new one.
func TestMisnamedReadBelowAWriteIsRefused(t *testing.T) {
	for resource := range named {
		prefix := resource + "_prefix"
		reads := []string{ruleBlock(prefix, "prod/*", "read"), ruleBlock(resource, "prod/*", "read"), ruleBlock(prefix, "*/db", "read")}
		if resource == Key {
			reads = append(reads, ruleBlock(prefix, "/prod/", "read"), ruleBlock(resource, "prod/", "read"), ruleBlock(prefix, "prod/*", "list"))
		}
		for _, read := range reads {
			text := ruleBlock(prefix, "", "write") + read
			if err := CheckNewRules(text, Defaults{}); !errors.Is(err, ErrLiteral) || !strings.Contains(err.Error(), "only that literal name from writes") {
				t.Errorf("%q: got %v", text, err)
			}
			if len(ReviewDenies(text, Defaults{}).Literal) != 1 {
				t.Errorf("%q: the upgrade checks would not name it", text)
			}
			if ValidateRules(text) != nil || !policySet(t, Defaults{}, text).Allow(resource, "prod/db", Write) {
				t.Errorf("%q: the stored policy changed its meaning", text)
			}
			if CheckNewRules(read, Defaults{}) != nil || CheckNewRules(read, Defaults{AllowAll: true}) == nil {
				t.Errorf("%q alone must be refused under default allow only", read)
			}
		}
		if all := ruleBlock(prefix, "*", "read"); CheckNewRules(all, Defaults{AllowAll: true}) == nil {
			t.Errorf("%q is accepted under default allow", all)
		}
	}
	text := `service_prefix "" { policy = "read" intentions = "write" }  service "pay*" { policy = "read" intentions = "read" }`
	if CheckNewRules(text, Defaults{}) == nil {
		t.Errorf("%q is accepted", text)
	}
}

func TestReadsThatLeaveNothingOpenAreAccepted(t *testing.T) {
	for _, text := range []string{
		ruleBlock("key_prefix", "app/", "write") + ruleBlock("key", "app/", "read"),
		ruleBlock("service_prefix", "", "write") + ruleBlock("service", "", "read"),
		ruleBlock("node", "", "read"),
		ruleBlock("key_prefix", "", "write") + ruleBlock("key_prefix", "prod/", "read") + ruleBlock("key_prefix", "/prod/", "read"),
		ruleBlock("key_prefix", "", "read") + ruleBlock("key", "certs/*.example.com", "read"),
		ruleBlock("key_prefix", "", "write") + ruleBlock("key_prefix", "prod/*", "write"),
	} {
		if err := CheckNewRules(text, Defaults{AllowAll: true}); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestPolicyInTheFormOfTheAPIIsRefused(t *testing.T) {
	for _, text := range []string{
		`{"ID": "1", "Name": "shop", "Rules": "key_prefix \"shop/\" { policy = \"deny\" }"}`,
		"name = \"shop\"\nrules = <<END\nacl = \"read\"\nEND\n",
	} {
		if err := CheckNewRules(text, Defaults{}); err == nil || !strings.Contains(err.Error(), "value of its Rules") {
			t.Errorf("%q: got %v", text, err)
		}
		if _, err := ParseRules(text); err != nil {
			t.Errorf("%q, stored: %v", text, err)
		}
	}
}
