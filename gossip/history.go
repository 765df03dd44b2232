package gossip

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Limits of a clusterHistory. The oldest entry is evicted first.
const (
	maxHistoryClusters = 4
	maxHistoryServers  = 16 // per cluster
)

// A clusterHistory lists the clusters that a client agent has joined without an operator, oldest first. The last is the current
// one. Each is a line of the rejoin list, which older releases skip and drop:
//
//	cluster: <hash of datacenter and retry_join> <cluster ID> <gossip address>...
type clusterHistory struct {
	mu       sync.Mutex // guards the fields below
	prefix   string     // of the lines for this configuration
	clusters []knownCluster
}

type knownCluster struct {
	id      string
	servers []string // gossip addresses, most recently alive first; never modified
}

// load reads the lines of a rejoin list that were written with the same configuration.
func (h *clusterHistory) load(cfg *Config, text string) {
	h.mu.Lock()
	settings := fmt.Appendf(nil, "%q %q", cfg.Tags.Datacenter, slices.Sorted(slices.Values(cfg.RetryJoin)))
	prefix := fmt.Sprintf("cluster: %x ", sha256.Sum256(settings)) // retry_join may contain credentials
	h.prefix = prefix
	h.mu.Unlock()
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, prefix)
		if fields := strings.Fields(rest); ok && len(fields) > 1 {
			h.record(fields[0], fields[1:])
		}
	}
}

func (h *clusterHistory) encode() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var text strings.Builder
	for _, c := range h.clusters {
		fmt.Fprintf(&text, "%s%s %s\n", h.prefix, c.id, strings.Join(c.servers, " "))
	}
	return text.String()
}

// record makes a cluster the current one. A return to a former cluster drops those that followed it.
func (h *clusterHistory) record(id string, servers []string) {
	if id == "" {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if i := indexOfCluster(h.clusters, id); i >= 0 {
		for _, address := range h.clusters[i].servers {
			if !slices.Contains(servers, address) {
				servers = append(servers, address)
			}
		}
		h.clusters = h.clusters[:i]
	}
	h.clusters = append(h.clusters, knownCluster{id, servers[:min(len(servers), maxHistoryServers)]})
	h.clusters = h.clusters[max(0, len(h.clusters)-maxHistoryClusters):]
}

// former returns the clusters before the current one.
func (h *clusterHistory) former() []knownCluster {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.clusters[:max(0, len(h.clusters)-1)])
}

// isFormerServer reports whether an address was last used by a server of a former cluster.
func (h *clusterHistory) isFormerServer(address string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, c := range slices.Backward(h.clusters) {
		if slices.Contains(c.servers, address) {
			return i < len(h.clusters)-1
		}
	}
	return false
}

// retain drops all other clusters, and reports whether there were any.
func (h *clusterHistory) retain(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := len(h.clusters)
	h.clusters = slices.DeleteFunc(h.clusters, func(c knownCluster) bool { return c.id != id })
	return len(h.clusters) < before
}

func indexOfCluster(clusters []knownCluster, id string) int {
	return slices.IndexFunc(clusters, func(c knownCluster) bool { return c.id == id })
}
