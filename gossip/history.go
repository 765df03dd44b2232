package gossip

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Limits of a clusterHistory. The oldest entry is evicted first.
const (
	maxHistoryClusters = 4
	maxHistoryServers  = 16 // per cluster
)

// maxFailureDetection limits how long before their failure an agent last heard from its servers. In a large pool, their packets
// reach each agent only rarely.
const maxFailureDetection = time.Minute

// lostLine follows the line of a cluster whose servers the agent has seen fail.
const lostLine = "cluster-lost: %s %d %t\n"

// A clusterHistory lists the clusters that a client agent has joined without an operator, oldest first. The last is the current
// one. Each is a line of the rejoin list, which older releases skip and drop:
//
//	cluster: <hash of datacenter and retry_join> <cluster ID> <gossip address>...
//	cluster-lost: <cluster ID> <last contact in Unix milliseconds> <replaced>
type clusterHistory struct {
	rpcFails atomic.Pointer[func() bool] // see FormerClusters.DoubtPacketsWhile

	mu       sync.Mutex // guards the fields below
	prefix   string     // of the lines for this configuration
	clusters []knownCluster
	live     []string  // addresses of the current cluster's live servers
	heard    time.Time // when one of them last joined or sent a packet
}

type knownCluster struct {
	id      string
	servers []string // gossip addresses, most recently alive first; never modified

	lastContact time.Time // zero while its servers are alive, or if this agent did not see them fail
	replaced    bool      // a later cluster was rebuilt from it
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
		} else if strings.HasPrefix(line, "cluster-lost: ") {
			h.loadLost(line)
		}
	}
}

func (h *clusterHistory) loadLost(line string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var id string
	var millis int64
	var replaced bool
	_, err := fmt.Sscanf(line, lostLine, &id, &millis, &replaced)
	if i := indexOfCluster(h.clusters, id); err == nil && i >= 0 {
		h.clusters[i].lastContact, h.clusters[i].replaced = time.UnixMilli(millis), replaced
	}
}

func (h *clusterHistory) encode() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var text strings.Builder
	for _, c := range h.clusters {
		fmt.Fprintf(&text, "%s%s %s\n", h.prefix, c.id, strings.Join(c.servers, " "))
		if !c.lastContact.IsZero() || c.replaced {
			fmt.Fprintf(&text, lostLine, c.id, c.lastContact.UnixMilli(), c.replaced)
		}
	}
	return text.String()
}

// observe applies a server's member event, given the cluster ID and its live servers after it.
func (h *clusterHistory) observe(id string, servers []string) {
	h.mu.Lock()
	if last := len(h.clusters) - 1; last >= 0 && len(h.live) > 0 && h.clusters[last].id != id {
		h.clusters[last].lastContact = time.Now().Add(-min(time.Since(h.heard), maxFailureDetection))
		h.live = nil
	}
	if len(servers) > len(h.live) {
		h.heard = time.Now()
	}
	if h.live = nil; id != "" {
		h.live = slices.Clone(servers)
	}
	h.mu.Unlock()
	h.record(id, servers)
}

// notePacket runs for every packet. A rebuild can finish before the failure of the old servers is detected.
func (h *clusterHistory) notePacket(from netip.AddrPort, now time.Time) {
	if fails := h.rpcFails.Load(); fails != nil && (*fails)() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.live) > 0 && slices.Contains(h.live, from.String()) {
		h.heard = now
	}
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
	h.clusters = append(h.clusters, knownCluster{id: id, servers: servers[:min(len(servers), maxHistoryServers)]})
	h.clusters = h.clusters[max(0, len(h.clusters)-maxHistoryClusters):]
}

// replace marks a cluster and those that followed it as replaced by current, unless the agent has moved on.
func (h *clusterHistory) replace(id, current string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	first, last := indexOfCluster(h.clusters, id), len(h.clusters)-1
	if first < 0 || h.clusters[last].id != current {
		return false
	}
	for i := first; i < last; i++ {
		h.clusters[i].replaced = true
	}
	return true
}

// former returns the clusters to return to.
func (h *clusterHistory) former() []knownCluster {
	return slices.DeleteFunc(h.earlier(), func(c knownCluster) bool { return c.replaced })
}

// earlier returns the clusters before the current one.
func (h *clusterHistory) earlier() []knownCluster {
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
