package validation

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"lictor/internal/mesh/re2"
)

const (
	maxSocketPath      = 107 // sun_path on Linux, less the terminating zero
	defaultMinRingSize = 1024
	defaultMaxRingSize = 8 << 20
)

// headerMutator is a route, virtual host or weighted cluster.
type headerMutator interface {
	GetRequestHeadersToAdd() []*corev3.HeaderValueOption
	GetRequestHeadersToRemove() []string
	GetResponseHeadersToAdd() []*corev3.HeaderValueOption
	GetResponseHeadersToRemove() []string
}

// checkSemantics applies the checks that Envoy makes beyond the rules of its API. It does not descend into fields.
func checkSemantics(m proto.Message) error {
	switch m := m.(type) {
	case *durationpb.Duration:
		if m.Seconds < 0 || m.Nanos < 0 {
			return errors.New("must not be negative")
		}
	case *matcherv3.RegexMatcher:
		return re2.Check(m.Regex)
	case *corev3.Pipe:
		if len(m.Path) > maxSocketPath {
			return fmt.Errorf("socket path is longer than %d bytes", maxSocketPath)
		}
	case *corev3.SubstitutionFormatString:
		return cmp.Or(checkFormat(m.GetTextFormatSource().GetInlineString()), checkJSONFormat(m.GetJsonFormat().AsMap()))
	case *listenerv3.FilterChainMatch:
		if i := slices.IndexFunc(m.ServerNames, func(name string) bool { return strings.Contains(strings.TrimPrefix(name, "*."), "*") }); i >= 0 {
			return fmt.Errorf("server name %q has a partial wildcard", m.ServerNames[i])
		}
	case *listenerv3.Listener:
		return requireIP(m.Address)
	case *clusterv3.Cluster:
		return checkDiscovery(m)
	case *clusterv3.Cluster_RingHashLbConfig:
		if low, high := cmp.Or(m.MinimumRingSize.GetValue(), defaultMinRingSize), cmp.Or(m.MaximumRingSize.GetValue(), defaultMaxRingSize); low > high {
			return fmt.Errorf("minimum ring size %d exceeds maximum %d", low, high)
		}
	case headerMutator:
		return checkHeaderChanges(m)
	}
	return nil
}

func requireIP(address *corev3.Address) error {
	if socket := address.GetSocketAddress(); socket != nil && socket.ResolverName == "" {
		if _, err := netip.ParseAddr(socket.Address); err != nil {
			return fmt.Errorf("address %q is not an IP address", socket.Address)
		}
	}
	return nil
}

func checkDiscovery(c *clusterv3.Cluster) error {
	switch kind := c.GetType(); {
	case c.GetClusterType() != nil:
	case kind == clusterv3.Cluster_EDS && c.EdsClusterConfig == nil:
		return errors.New("type EDS needs eds_cluster_config")
	case kind == clusterv3.Cluster_ORIGINAL_DST && c.LoadAssignment != nil:
		return errors.New("type ORIGINAL_DST allows no endpoints")
	case kind == clusterv3.Cluster_STATIC:
		for _, locality := range c.LoadAssignment.GetEndpoints() {
			for _, e := range locality.LbEndpoints {
				if err := requireIP(e.GetEndpoint().GetAddress()); err != nil {
					return fmt.Errorf("type STATIC: %w", err)
				}
			}
		}
	}
	return nil
}

func checkHeaderChanges(m headerMutator) error {
	names := slices.Concat(m.GetRequestHeadersToRemove(), m.GetResponseHeadersToRemove())
	for _, option := range slices.Concat(m.GetRequestHeadersToAdd(), m.GetResponseHeadersToAdd()) {
		names = append(names, option.GetHeader().GetKey())
		if err := checkFormat(option.GetHeader().GetValue()); err != nil {
			return fmt.Errorf("header %q: %w", option.GetHeader().GetKey(), err)
		}
	}
	for _, name := range names {
		if strings.HasPrefix(name, ":") || strings.EqualFold(name, "host") {
			return fmt.Errorf("header %q cannot be modified", name)
		}
	}
	return nil
}

// formatOperator matches %% or %NAME(ARGUMENT):LENGTH% in a log format or header value. The names vary with Envoy's version.
var formatOperator = regexp.MustCompile(`%%|%[A-Z0-9_]+(\(.*?\))?(:[0-9]+)?%`)

func checkFormat(format string) error {
	if strings.Contains(formatOperator.ReplaceAllString(format, ""), "%") {
		return errors.New("a % does not start an operator such as %DURATION%; write %% for the character")
	}
	return nil
}

func checkJSONFormat(value any) (err error) {
	switch value := value.(type) {
	case string:
		return checkFormat(value)
	case map[string]any:
		return checkJSONFormat(slices.Collect(maps.Values(value)))
	case []any:
		for _, item := range value {
			err = cmp.Or(err, checkJSONFormat(item))
		}
	}
	return err
}
