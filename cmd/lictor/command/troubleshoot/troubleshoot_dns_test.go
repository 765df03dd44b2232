package troubleshoot

import (
	"context"
	"encoding/json"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

func TestResolverHint(t *testing.T) {
	q := dnsQuery{server: "127.0.0.1:8600", name: "web.service.consul"}
	for want, err := range map[string]error{
		"":                                 nil,
		"does not know web.service.consul": &net.DNSError{IsNotFound: true},
		"server misbehaving":               &net.DNSError{Err: "server misbehaving"},
		"did not answer":                   &net.DNSError{IsTimeout: true},
	} {
		got := resolverHint(t.Context(), func(context.Context, string) ([]string, error) { return nil, err }, q)
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("want %q, got %q", want, got)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		got := resolverHint(t.Context(), func(ctx context.Context, _ string) ([]string, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, q)
		if time.Since(start) != 2*time.Second || !strings.Contains(got, "unknown") || strings.Contains(got, "forward") {
			t.Errorf("a silent resolver gave %q after %s", got, time.Since(start))
		}
	})
}

func TestResolverIsNotAskedWithoutATerminal(t *testing.T) {
	d := &diagnosis{console: &cli.Console{Err: new(strings.Builder), LookupHost: func(context.Context, string) ([]string, error) {
		t.Error("the resolver was asked")
		return nil, nil
	}}}
	d.explainResolver(t.Context(), dnsQuery{name: "web.service.consul"})
}

func TestTaggedAddressIsNoted(t *testing.T) {
	service := func(address, tag, tagged string) string {
		return `{"Service":{"Address":"` + address + `","TaggedAddresses":{"` + tag + `":{"Address":"` + tagged + `"}}}}`
	}
	const node = `"Node":{"Address":"10.0.0.2","TaggedAddresses":{"lan_ipv4":"10.0.0.1"}}`
	for instance, want := range map[string]string{
		service("10.0.0.2", "lan_ipv4", "10.0.0.1"):   "its tagged address lan_ipv4, which is 10.0.0.1, instead of 10.0.0.2",
		service("fd00::2", "lan_ipv6", "fd00:0::1"):   "lan_ipv6, which is fd00::1, instead of fd00::2",
		service("db.example", "lan_ipv4", "10.0.0.1"): "instead of db.example",
		"{" + node + "}": "its node's tagged address lan_ipv4",
		"{" + node + `,"Service":{"Address":"10.0.0.3"}}`: "",
		service("10.0.0.1", "lan_ipv4", "10.0.0.1"):       "",
		service("10.0.0.1", "lan_ipv6", "fd00::1"):        "", // dual stack
		service("10.0.0.2", "lan_ipv4", "10.0.0.9"):       "", // not in the answer
	} {
		var i apiclient.ServiceEntry
		if err := json.Unmarshal([]byte(instance), &i); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		d := &diagnosis{console: &cli.Console{Out: &out, Err: &out}}
		d.noteTaggedAddresses([]apiclient.ServiceEntry{i}, []string{"10.0.0.1", "fd00::1"})
		if got := (output{d, &out}).String(); !strings.Contains(got, want) || (got == "") != (want == "") || d.result() != nil {
			t.Errorf("%s: want %q, got %q", instance, want, got)
		}
	}
}
