package raftstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
)

// addressHistoryKey holds the addressHistory in raft.db, as JSON.
var addressHistoryKey = []byte("AddressHistory")

// maxAddresses limits an addressHistory.
const maxAddresses = 8

// An addressHistory lists the addresses that servers have advertised from one data directory. A copy of the directory starts a new
// history, which is how a cloneGuard distinguishes it from a server that moved.
type addressHistory struct {
	Directory string   // see directoryID
	Addresses []string // oldest first
}

// advance returns the history after a start. configured is the server's address in its Raft configuration, or "".
func (h addressHistory) advance(directory, configured, current string) addressHistory {
	var addresses []string
	switch {
	case h.Directory == directory:
		addresses = slices.Clone(h.Addresses)
	case h.Directory == "" && configured != "": // written by a version that kept no history
		addresses = []string{configured}
	}
	addresses = append(slices.DeleteFunc(addresses, func(a string) bool { return a == current }), current)
	if len(addresses) > maxAddresses {
		oldest := slices.IndexFunc(addresses, func(a string) bool { return a != configured })
		addresses = slices.Delete(addresses, oldest, oldest+1)
	}
	return addressHistory{directory, addresses}
}

// recordAddress adds the advertised address to the history, once Raft has loaded its configuration. After an error the
// server still runs, but may count as unconfirmed.
func (g *cloneGuard) recordAddress() error {
	n := g.node
	directory := fmt.Sprintf("%p", n.memory)
	stored, err := n.store.Stable.Get(addressHistoryKey)
	if n.Dir != "" {
		if err != nil && !errors.Is(err, boltdb.ErrKeyNotFound) {
			return err
		}
		if directory, err = directoryID(n.Dir); err != nil {
			return err
		}
	}
	var history addressHistory
	if len(stored) > 0 {
		if err := json.Unmarshal(stored, &history); err != nil {
			return err
		}
	}
	self, _ := n.store.Membership().Find(raft.ServerID(n.ID))
	history = history.advance(directory, string(self.Address), n.Advertise.String())
	g.history.Store(&history.Addresses)
	if !g.selfConfirmed() && !n.peers.isSoleVoter() {
		n.Log.Warn("data directory was copied from a server at another address: this server does not count towards a quorum "+
			"until a leader readmits it or all voters are reachable. If the other servers are lost, recover with peers.json",
			"configured_address", self.Address, "address", n.Advertise.String())
	}
	updated, err := json.Marshal(history)
	if err != nil || slices.Equal(updated, stored) {
		return err
	}
	return n.store.Stable.Set(addressHistoryKey, updated)
}

// addresses returns this server's address history.
func (g *cloneGuard) addresses() []string {
	if history := g.history.Load(); history != nil {
		return *history
	}
	return []string{g.node.Advertise.String()}
}
