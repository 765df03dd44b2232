package configentry_test

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/discoverychain"
	"lictor/internal/test/kit/tier"
)

// list joins n copies of format with commas, replacing # with each copy's index.
func list(n int, format string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(format, "#", fmt.Sprint(i))
	}
	return strings.Join(all, ",")
}

// allocated returns the bytes that do allocates, including those that are freed again.
func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Small entries that expand to huge chains stay cheap to apply and to compile, and do not block changes to other entries.
func TestEntriesThatWouldMakeLargeChains(t *testing.T) {
	tier.Slow(t)
	long := strings.Repeat("x", 200_000)
	line := func(n int, format string) (all []string) { // each entry leads to the next
		for i := range n {
			all = append(all, strings.NewReplacer("#", fmt.Sprint(i), "+", fmt.Sprint(i+1)).Replace(format))
		}
		return all
	}
	for name, entries := range map[string][]string{
		"headers for each of many splits": {
			`{"Kind":"service-splitter","Name":"b","Splits":[{"Weight":100},` + list(1600, `{"Weight":0,"Service":"t#"}`) + `]}`,
			`{"Kind":"service-splitter","Name":"s0","Splits":[{"Weight":100,"Service":"b","RequestHeaders":{"Set":{` + list(5000, `"h#":""`) + `}}}]}`},
		"headers at each of many splitters": line(100, `{"Kind":"service-splitter","Name":"s#","Splits":[{"Weight":50,"Service":"s+","RequestHeaders":{"Add":{`+
			list(300, `"h#":""`)+`}}},{"Weight":50}]}`),
		"splitters that double": append(line(40, `{"Kind":"service-splitter","Name":"s#","Splits":[{"Weight":50,"Service":"s+"},{"Weight":50,"Service":"t+"}]}`),
			line(40, `{"Kind":"service-splitter","Name":"t#","Splits":[{"Weight":50,"Service":"s+"},{"Weight":50,"Service":"t+"}]}`)...),
		"failover to many peers": {`{"Kind":"service-resolver","Name":"s0","Failover":{"*":{"Targets":[` + list(50_000, `{"Peer":"p#"}`) + `]}}}`},
		"a filter in many datacenters": {`{"Kind":"service-resolver","Name":"s0","DefaultSubset":"v","Subsets":{"v":{"Filter":"Service.Meta.v == \"` + long[:16_000] +
			`\""}},"Failover":{"*":{"Datacenters":[` + list(3000, `"dc#"`) + `]}}}`},
		"a long policy for many subsets": {
			`{"Kind":"service-resolver","Name":"a","Subsets":{` + list(2000, `"v#":{}`) + `},"LoadBalancer":{"Policy":"maglev","HashPolicies":[{"Field":"header","FieldValue":"` + long + `"}]}}`,
			`{"Kind":"service-router","Name":"s0","Routes":[` + list(2000, `{"Destination":{"Service":"a","ServiceSubset":"v#"}}`) + `]}`},
		"a long way of redirects for many routes": append(line(300, `{"Kind":"service-resolver","Name":"r#","Redirect":{"Service":"r+"}}`),
			`{"Kind":"service-router","Name":"s0","Routes":[`+list(2000, `{"Destination":{"Service":"r0"}}`)+`]}`),
	} {
		s := configentry.NewTestService(t)
		total := 0
		for _, e := range slices.Concat([]string{configentry.AllHTTP}, entries) {
			total += len(e)
			if err := s.WriteJSON(t, e); err != "" {
				t.Fatalf("%s: %.200s: %s", name, e, err)
			}
		}
		proxyDefaults, err := configentry.Parse(configentry.Form{"Kind": configentry.ProxyDefaults, "Name": "global", "Config": map[string]any{"protocol": "grpc"}})
		if err != nil {
			t.Fatal(err)
		}
		var read int
		if allocBytes := allocated(func() { read, err = s.ValidateChange(proxyDefaults) }); err != nil || read > 2*total || allocBytes > uint64(20*total+1<<20) {
			t.Errorf("%s: with %d bytes of entries, a proxy-defaults change reads %d and allocates %d: %v", name, total, read, allocBytes, err)
		}
		lookup := configentry.NewLookup(s.Log.DB().Read())
		allocBytes := allocated(func() {
			_, err = discoverychain.Compile(lookup, discoverychain.Request{Service: "s0", Datacenter: "dc1"}, "")
		})
		if err == nil || !strings.Contains(err.Error(), "is too large") || allocBytes > 20*discoverychain.MaxSize {
			t.Errorf("%s: the chain allocates %d: %v", name, allocBytes, err)
		}
	}
}
