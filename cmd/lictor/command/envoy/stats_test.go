package envoy

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestStatsTagsParseClusterNames(t *testing.T) {
	const metric = "cluster.1a47f6e1~v2.db.default.dc2.internal.uuid.consul.upstream_rq"
	got := map[string]string{}
	for _, tag := range (&bootstrap{proxy: new(service)}).statsTags() {
		if pattern, ok := tag["regex"].(string); ok {
			if match := regexp.MustCompile(pattern).FindStringSubmatch(metric); match != nil {
				got[tag["tag_name"].(string)] = match[2]
			}
		}
	}
	for name, want := range map[string]string{"custom_hash": "1a47f6e1", "service_subset": "v2", "service": "db", "datacenter": "dc2", "trust_domain": "uuid"} {
		if got["consul.destination."+name] != want || got["consul."+name] != want {
			t.Errorf("want %s = %s in %v", name, want, got)
		}
	}
}

// releasedClusterTags returns the patterns of 0.7.2 by tag name. Dashboards depend on the metric names and tags that they produce.
func releasedClusterTags() map[string]*regexp.Regexp {
	const (
		label, capture = `[^.]+\.`, `([^.]+)\.`
		optional       = `(?:` + label + `)?`
		hash           = `(?:[^.]+~)?`
		internal       = `internal[^.]*\.`
		upToDatacenter = hash + optional + label + label + optional
	)
	tags := map[string]*regexp.Regexp{
		"consul.destination.peer": regexp.MustCompile(`^cluster\.(` + label + optional + capture + `external\.` + label + `consul\.)`),
	}
	for name, pattern := range map[string]string{
		"custom_hash":    `(?:([^.]+)~)?` + optional + label + label + optional + label + label + label,
		"service_subset": hash + `(?:` + capture + `)?` + label + label + optional + label + label + label,
		"service":        hash + optional + capture + label + optional + label + label + label,
		"namespace":      hash + optional + label + capture + optional + label + label + label,
		"partition":      hash + optional + label + label + `(?:` + capture + `)?` + label + internal + label,
		"datacenter":     upToDatacenter + capture + internal + label,
		"routing_type":   upToDatacenter + label + capture + label,
		"trust_domain":   upToDatacenter + label + label + capture,
		"target":         `(` + upToDatacenter + `[^.]+)\.` + label + label,
		"full_target":    `(` + upToDatacenter + label + label + `[^.]+)\.`,
	} {
		tags["consul.destination."+name] = regexp.MustCompile(`^cluster\.(?:passthrough~)?(` + pattern + `consul\.)`)
		if name != "partition" {
			tags["consul."+name] = regexp.MustCompile(`^cluster\.(` + pattern + `consul\.)`)
		}
	}
	return tags
}

// randomClusterMetric returns a metric of a cluster of any kind. Its names include the words that the patterns look for.
//
// The patterns differ from those of 0.7.2 only if two of the sixth to eighth labels are "consul". That takes a service name
// with at least four dots, for which the tags of neither are meaningful.
func randomClusterMetric(r *rand.Rand) string {
	const uuid = "11111111-2222-3333-4444-555555555555"
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	word := func() string {
		return pick("db", "web-2", "a_b", "default", "consul", "internal", "internal-api", "external", "query", "a~b", "a~", uuid, uuid+"0", uuid[1:])
	}
	service := word()
	for range r.IntN(4) * r.IntN(2) {
		service += "." + word()
	}
	datacenter, domain := pick("dc1", word()), "."+pick(uuid, uuid, "test")+".consul"
	target := pick("", word()+".") + service + ".default."
	name := pick("", "", "1a47f6e1~", "passthrough~", "failover-target~0~", "failover-target~1~1a47f6e1~", "exported~", "destination.") + pick(
		target+datacenter+".internal"+domain,
		target+"part."+datacenter+".internal-v1"+domain,
		service+".default."+datacenter+".query"+domain,
		service+".default."+word()+".external"+domain,
		service+".default.default."+word()+".external"+domain,
		datacenter+".internal"+domain, // a mesh gateway's
		"server."+datacenter+".peering"+domain,
		pick("local_app", "local_agent", "original-destination", "jwks_cluster_"+service, service, service+".service.consul"))
	return "cluster." + name + "." + pick("upstream_rq_200", "circuit_breakers.default.cx_open", "internal.upstream_rq_2xx", "external.upstream_rq_time",
		"ssl.ciphers.TLS_AES_128_GCM_SHA256", "grpc.a.b.Service.Method.total", "zone.a.b.upstream_rq_200")
}

// Go's regexp prefers the same match as std::regex does. Equal positions of the groups mean equal metric names and tag values.
func TestClusterTagsAreThoseOfTheLastRelease(t *testing.T) {
	released, current := releasedClusterTags(), map[string]*regexp.Regexp{}
	for _, tag := range (&bootstrap{proxy: new(service)}).statsTags() {
		// Envoy skips a pattern for other metrics only if it starts with a literal label.
		if pattern, _ := tag["regex"].(string); strings.HasPrefix(pattern, `^cluster\.`) {
			current[tag["tag_name"].(string)] = regexp.MustCompile(pattern)
		}
	}
	if len(current) != len(released) {
		t.Fatalf("got %d cluster tags, want %d", len(current), len(released))
	}
	r, withValue := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	for range 3000 {
		metric := randomClusterMetric(r)
		for name, pattern := range released {
			want := pattern.FindStringSubmatchIndex(metric)
			if got := current[name].FindStringSubmatchIndex(metric); !slices.Equal(got, want) {
				t.Fatalf("%s of %s: got %q, want %q", name, metric, current[name].FindStringSubmatch(metric), pattern.FindStringSubmatch(metric))
			}
			if want != nil && want[4] >= 0 {
				withValue[name] = true
			}
		}
	}
	if len(withValue) != len(released) {
		t.Errorf("only these tags had a value: %v", withValue)
	}
}
