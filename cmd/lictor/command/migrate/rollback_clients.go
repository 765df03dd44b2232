package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"strings"
	"time"

	"lictor/internal/foundation/fanout"
	"lictor/internal/snapshot/consulexport"
)

const (
	serfSnapshot = "serf/local.snapshot"
	// clientProbeTimeout limits the connection to a client's gossip port.
	clientProbeTimeout = 3 * time.Second
)

// stageRejoinList makes Consul rejoin a running client as it starts, and returns the name that it replaces, if any.
//
// A Consul leader at once deregisters the nodes that are not gossip members, which releases their locks. Serf rejoins only one
// member of its snapshot, in random order, so the snapshot must list no server. Consul's own list stays if no client responds,
// because the servers may then need it to find each other.
func (r *rollback) stageRejoinList(ctx context.Context, dir *rollbackDir) (names []string, err error) {
	var alive []byte
	lines, _ := fanout.Call(r.export.Clients, func(client consulexport.Client) (string, error) {
		if strings.ContainsRune(client.Name, '\n') {
			return "", nil
		}
		conn, err := (&net.Dialer{Timeout: clientProbeTimeout}).DialContext(ctx, "tcp", client.Address.String())
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("alive: %s %s\n", client.Name, client.Address), conn.Close()
	})
	for _, line := range lines {
		alive = append(alive, line...)
	}
	if len(alive) == 0 {
		if len(lines) > 0 {
			r.console.Warnf("Warning: none of the %d clients that the export names responds. Consul deregisters the clients that have not joined "+
				"when it elects a leader, and releases their locks. To avoid that, start the clients, and add one to this server's retry_join.\n", len(lines))
		}
		return nil, nil
	}
	old, err := dir.root.ReadFile(serfSnapshot)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var content []byte
	for line := range bytes.Lines(old) {
		if !bytes.HasPrefix(line, []byte("alive: ")) && bytes.HasSuffix(line, []byte("\n")) { // the clocks keep Consul from replaying events
			content = append(content, line...)
		}
	}
	return []string{serfSnapshot}, dir.stage(serfSnapshot, bytes.NewReader(append(content, alive...)))
}
