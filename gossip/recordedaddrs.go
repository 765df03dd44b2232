package gossip

import (
	"net/netip"
	"os"
	"strings"
)

// RecordedAddrs returns the LAN addresses that earlier runs have recorded for a node and for the other members, oldest first. They
// outlast a leave, until serf compacts its snapshot. Unreadable files count as empty, and are reported by Pool.Start.
func RecordedAddrs(dataDir, node string) (own, others []netip.Addr) {
	c := Config{Kind: LAN, DataDir: dataDir}
	for _, path := range []string{c.snapshotPath(), c.rejoinListPath()} {
		text, _ := os.ReadFile(path)
		for line := range strings.SplitSeq(string(text), "\n") {
			member, alive := strings.CutPrefix(line, "alive: ")
			at := strings.LastIndexByte(member, ' ')
			addr, err := netip.ParseAddrPort(member[at+1:])
			if !alive || at < 0 || err != nil {
				continue
			}
			if member[:at] == node {
				own = append(own, addr.Addr())
			} else {
				others = append(others, addr.Addr())
			}
		}
	}
	return own, others
}
