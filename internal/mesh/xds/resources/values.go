package resources

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// pack wraps a message with a deterministic encoding. Encoding fails only for invalid UTF-8; the result is then a type
// that Envoy rejects, never an empty configuration that it might accept.
func pack(m proto.Message) *anypb.Any {
	packed := &anypb.Any{}
	if err := anypb.MarshalFrom(packed, m, proto.MarshalOptions{Deterministic: true}); err != nil {
		return &anypb.Any{TypeUrl: fmt.Sprintf("failed to encode %s: %v", proto.MessageName(m), err)}
	}
	return packed
}

// adsSource refers to resources on the proxy's own stream.
func (g *generator) adsSource() *corev3.ConfigSource {
	source := sharedADSSource()
	source.InitialFetchTimeout = optionalMillis(g.config.XDSFetchTimeoutMs)
	return source
}

// limitFetchTimeout falls back to Envoy's default where xds_fetch_timeout_ms is longer or unlimited.
func limitFetchTimeout(source *corev3.ConfigSource) {
	const envoyDefault = 15 * time.Second
	if timeout := source.InitialFetchTimeout.AsDuration(); timeout == 0 || timeout > envoyDefault {
		source.InitialFetchTimeout = nil
	}
}

// sharedADSSource ignores xds_fetch_timeout_ms, because Envoy shares a secret or filter only among equal sources.
func sharedADSSource() *corev3.ConfigSource {
	return &corev3.ConfigSource{
		ResourceApiVersion:    corev3.ApiVersion_V3,
		ConfigSourceSpecifier: &corev3.ConfigSource_Ads{Ads: &corev3.AggregatedConfigSource{}},
	}
}

func socketAddress(host string, port int) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_SocketAddress{SocketAddress: &corev3.SocketAddress{
		Address:       strings.Trim(host, "[]"),
		PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: uint32(port)},
	}}}
}

func pipeAddress(path string, mode uint32) *corev3.Address {
	return &corev3.Address{Address: &corev3.Address_Pipe{Pipe: &corev3.Pipe{Path: path, Mode: mode}}}
}

func isHostname(host string) bool {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err != nil && host != ""
}

// hostRange returns the CIDR range of a single IP address, or nil if host is not one.
func hostRange(host string) *corev3.CidrRange {
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err != nil {
		return nil
	}
	ip = ip.Unmap().WithZone("")
	return &corev3.CidrRange{AddressPrefix: ip.String(), PrefixLen: wrapperspb.UInt32(uint32(ip.BitLen()))}
}

func inlineString(s string) *corev3.DataSource {
	return &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: s}}
}

func exactMatcher(s string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: s}}
}

func optionalUint32[T int | uint32](n *T) *wrapperspb.UInt32Value {
	if n == nil {
		return nil
	}
	return wrapperspb.UInt32(uint32(min(uint64(max(*n, 0)), math.MaxUint32)))
}

func positiveUint32[T int | uint32](n T) *wrapperspb.UInt32Value {
	if n <= 0 {
		return nil
	}
	return optionalUint32(&n)
}

func optionalMillis(ms *int) *durationpb.Duration {
	if ms == nil {
		return nil
	}
	return durationpb.New(millis(*ms))
}

// millis converts a timeout, which it limits to a century so that neither Go nor Envoy overflows.
func millis(ms int) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return min(time.Duration(max(ms, 0)), century/time.Millisecond) * time.Millisecond
}

// atMost returns nil, which selects Envoy's default, for a setting above Envoy's limit.
func (g *generator) atMost(name string, value *wrapperspb.UInt32Value, limit uint32) *wrapperspb.UInt32Value {
	if value.GetValue() > limit {
		g.warnf("ignoring %s %d: Envoy allows at most %d", name, value.Value, limit)
		return nil
	}
	return value
}

// optionalTimeout converts a config entry's timeout: zero selects Envoy's default and a negative value disables it.
func optionalTimeout[T ~int64](d T) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(time.Duration(max(d, 0)))
}
