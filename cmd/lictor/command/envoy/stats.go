package envoy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

func (b *bootstrap) addStats(s *sections) error {
	s.statsConfig = object{"stats_tags": b.statsTags(), "use_all_default_tags": true}
	if text := b.options.StatsFlushInterval; text != "" {
		interval, err := time.ParseDuration(text)
		if err != nil || interval <= 0 {
			return fmt.Errorf("invalid envoy_stats_flush_interval %q: expected a duration such as 10s", text)
		}
		s.flushInterval = strconv.FormatFloat(float64(interval)/float64(time.Second), 'f', -1, 64) + "s"
	}
	for _, sink := range []struct{ option, url, name, message string }{
		{"envoy_statsd_url", b.options.StatsdURL, "statsd", "StatsdSink"},
		{"envoy_dogstatsd_url", b.options.DogstatsdURL, "dog_statsd", "DogStatsdSink"},
	} {
		if sink.url == "" {
			continue
		}
		target, ok := b.sinkAddress(sink.url)
		if !ok { // The expanded URL is not printed: it can come from any environment variable.
			return fmt.Errorf("invalid %s %q: expected udp://IP:PORT or unix://PATH", sink.option, sink.url)
		}
		s.statsSinks = append(s.statsSinks, extension("envoy.stat_sinks."+sink.name, "envoy.config.metrics.v3."+sink.message, object{"address": target.config()}))
	}
	return nil
}

// sinkAddress parses a sink's URL, which can be $VARIABLE or contain ${HOST_IP}.
func (b *bootstrap) sinkAddress(url string) (address, bool) {
	if name, ok := strings.CutPrefix(url, "$"); ok {
		url = b.getenv(strings.Trim(name, "{}"))
	}
	hostIP := b.getenv("HOST_IP")
	url = strings.NewReplacer("${HOST_IP}", hostIP, "$HOST_IP", hostIP).Replace(url)
	scheme, target, _ := strings.Cut(url, "://")
	if scheme == "unix" {
		return address{socket: target}, target != ""
	}
	a, err := parseAddress(target)
	return a, scheme == "udp" && err == nil && a.host != "" && !strings.Contains(a.host, "$")
}

// statsTags lists the operator's tags, then the default tags that they do not replace.
func (b *bootstrap) statsTags() []object {
	var tags []object
	add := func(name, field, value string) {
		if value != "" && !slices.ContainsFunc(tags, func(tag object) bool { return tag["tag_name"] == name }) {
			tags = append(tags, object{"tag_name": name, field: value})
		}
	}
	for _, tag := range b.options.StatsTags {
		name, value, ok := strings.Cut(tag, "=")
		if !ok {
			value = "1"
		}
		add(name, "fixed_value", value)
	}
	for _, tag := range clusterTags {
		prefix := `^cluster\.(?:passthrough~)?`
		if tag.name == "peer" {
			prefix = `^cluster\.`
		}
		add("consul.destination."+tag.name, "regex", prefix+"("+tag.pattern+`consul\.)`)
	}
	for _, tag := range upstreamTags {
		add("consul.upstream."+tag.name, "regex", `^(?:tcp|http)\.upstream`+tag.pattern)
	}
	for _, tag := range clusterTags {
		if !b.omitDeprecatedTags && tag.name != "peer" && tag.name != "partition" {
			add("consul."+tag.name, "regex", `^cluster\.(`+tag.pattern+`consul\.)`)
		}
	}
	add("local_cluster", "fixed_value", b.proxy.sourceService())
	add("consul.source.service", "fixed_value", b.proxy.sourceService())
	add("consul.source.namespace", "fixed_value", "default")
	add("consul.source.partition", "fixed_value", "default")
	add("consul.source.datacenter", "fixed_value", b.proxy.Datacenter)
	return tags
}

// Parts of tag patterns. Envoy removes a pattern's first group from the metric name and uses the second as the value.
//
// Envoy runs each pattern on each metric of each cluster with std::regex, which backtracks and copies its state for every character
// at which a repetition could end. That is most of Envoy's start-up time, so the patterns try the shortest form of a name first.
const (
	label    = `[^.]+\.`
	labels   = `(?:` + label + `)` // takes a count
	capture  = `([^.]+)\.`
	hash     = `(?:[^.]+~)?`
	internal = `internal[^.]*\.`
	// trustDomain matches any label. The first alternative only makes a UUID cheaper.
	trustDomain = `(?:[^.]{36}|[^.]+)`
	lastLabel   = trustDomain + `\.`
	// afterNamespace is [partition.]datacenter.routing-type.trust-domain, without rescanning a label.
	afterNamespace = label + label + `(?:[^.]{36}\.|` + label + labels + `??)`
)

type tagPattern struct{ name, pattern string }

// clusterTags parse [hash~][subset.]service.namespace.[partition.]datacenter.routing-type.trust-domain. A name with one of the two
// optional labels has a subset.
var clusterTags = []tagPattern{
	{"custom_hash", `(?:([^.]+)~)?` + labels + `{4,6}?` + lastLabel},
	{"service_subset", `(?:` + labels + `{4}|` + hash + capture + labels + `{4,5}?)` + lastLabel},
	{"service", hash + labels + `?` + capture + label + afterNamespace},
	{"namespace", label + labels + `?` + capture + afterNamespace},
	{"partition", labels + `{3}(?:` + label + `|` + capture + label + `)??` + internal + lastLabel},
	{"datacenter", labels + `{2,4}?` + capture + internal + lastLabel},
	{"peer", labels + `{1,2}` + capture + `external\.` + lastLabel},
	{"routing_type", labels + `{3,5}?` + capture + lastLabel},
	{"trust_domain", labels + `{4,6}?(` + trustDomain + `)\.`},
	{"target", `(` + labels + `{2,4}?[^.]+)\.` + label + lastLabel},
	{"full_target", `(` + labels + `{4,6}?` + trustDomain + `)\.`},
}

// upstreamTags parse the stat prefix of an upstream listener: service[.namespace][.partition].datacenter-or-peer.
var upstreamTags = []tagPattern{
	{"service", `(?:_peered)?\.(([^.]+)(?:\.[^.]+)?(?:\.[^.]+)?\.[^.]+\.)`},
	{"datacenter", `\.([^.]+(?:\.[^.]+)?(?:\.[^.]+)?\.([^.]+)\.)`},
	{"peer", `_peered\.([^.]+(?:\.[^.]+)?\.([^.]+)\.)`},
	{"namespace", `(?:_peered)?\.([^.]+(?:\.([^.]+))?(?:\.[^.]+)?\.[^.]+\.)`},
	{"partition", `\.([^.]+(?:\.[^.]+)?(?:\.([^.]+))?\.[^.]+\.)`},
}
