package raftstore

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"lictor/internal/state"
	"lictor/internal/sys/atomicfile"
	"lictor/internal/textfile"
	"lictor/raftstore/storage"
)

// A cluster that has lost its quorum for good is recovered by hand: all servers that are left are stopped, a file that
// lists them is put into each one's Raft directory, and they are started again. Each makes a snapshot of all that it has,
// committed or not, with that list as its configuration, and moves the file out of the way.
const (
	peersFile = storage.PeersFile
	usedPeers = "peers.json.used" // what it is called afterwards
	maxPeers  = 1 << 20           // bytes of the file
)

// A peerEntry is one server in peers.json, as Consul documents it.
type peerEntry struct {
	ID       string `json:"id"`
	Address  string `json:"address"` // IP:port of Raft
	NonVoter bool   `json:"non_voter"`
}

// readPeers reads peers.json. A file that is not there is no error.
func readPeers(path string) (servers []Server, found bool, err error) {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer file.Close()
	content, err := io.ReadAll(io.LimitReader(file, maxPeers+1))
	if err == nil {
		servers, err = parsePeers(content)
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", path, err)
	}
	return servers, true, nil
}

// parsePeers reads the content of peers.json.
func parsePeers(content []byte) ([]Server, error) {
	if len(content) > maxPeers {
		return nil, fmt.Errorf("has more than %d bytes", maxPeers)
	}
	content, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	in := json.NewDecoder(bytes.NewReader(content))
	in.DisallowUnknownFields()
	var entries []peerEntry
	if err := in.Decode(&entries); err != nil {
		return nil, fmt.Errorf(`is not a list such as [{"id": "<node id>", "address": "10.0.0.1:8300", "non_voter": false}]: %w`, err)
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the list")
	}
	var servers []Server
	for _, e := range entries {
		servers = append(servers, Server{ID: e.ID, Address: e.Address, Voter: !e.NonVoter})
	}
	return servers, checkServers(servers)
}

// checkServers tells what is wrong with a list of servers.
func checkServers(servers []Server) error {
	voters, ids, addresses := 0, map[string]bool{}, map[string]bool{}
	for i, s := range servers {
		switch _, err := netip.ParseAddrPort(s.Address); {
		case strings.TrimSpace(s.ID) == "":
			return fmt.Errorf("server %d has no id", i+1)
		case err != nil:
			return fmt.Errorf("server %s: invalid address %q, expected IP:port such as 10.0.0.1:8300", s.ID, s.Address)
		case ids[s.ID]:
			return fmt.Errorf("server %s is listed twice", s.ID)
		case addresses[s.Address]:
			return fmt.Errorf("two servers have the address %s", s.Address)
		}
		ids[s.ID], addresses[s.Address] = true, true
		if s.Voter {
			voters++
		}
	}
	if voters == 0 {
		return errors.New("at least one server must be a voter")
	}
	return nil
}

// A Recovery is what recovering a stopped server would do. The caller closes it.
type Recovery struct {
	LastIndex     uint64 // of the log, or of the newest snapshot if that is later
	LastTerm      uint64
	SnapshotIndex uint64   // of the newest snapshot; 0 if there is none
	Index         uint64   // of the present configuration; 0 if there is none
	Now           []Server // the present configuration
	Next          []Server // what it would become
	Given         bool     // Next is from peers.json, rather than from the caller

	config Config
	store  *storage.Store
}

// PlanRecovery looks at the log of a stopped server, which has to have one, and at what peers.json, or if there is none
// the caller, makes of the configuration. Of the Config it takes ID, Dir, Schema, Log and RaftLog. It changes nothing but what
// a crash has left half-done.
func PlanRecovery(c Config, otherwise []Server) (*Recovery, error) {
	if err := storage.CheckPlatform(); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(c.Dir, "raft.db")); err != nil {
		return nil, fmt.Errorf("no Raft data found in %s: %w", c.Dir, err)
	}
	next, given, err := readPeers(filepath.Join(c.Dir, peersFile))
	if err != nil {
		return nil, err
	}
	if !given {
		next = otherwise
		if err := checkServers(next); err != nil {
			return nil, fmt.Errorf("there is no %s in %s, and the given server list is invalid: %w", peersFile, c.Dir, err)
		}
	}
	c.asFound = true
	r := &Recovery{Next: next, Given: given, config: c}
	if r.store, err = storage.Open(r.config.storageConfig()); err != nil {
		return nil, err
	}
	if err := r.look(); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	return r, nil
}

// look finds out what there is.
func (r *Recovery) look() error {
	have, err := r.store.Snapshots.List()
	if err != nil {
		return fmt.Errorf("list the snapshots: %w", err)
	}
	var first uint64 = 1
	if len(have) > 0 {
		r.SnapshotIndex, r.LastIndex, r.LastTerm = have[0].Index, have[0].Index, have[0].Term
		r.store.Observer.Replace(have[0].ConfigurationIndex, have[0].Configuration)
		first = have[0].Index + 1
	}
	last, err := r.store.Logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read the Raft log: %w", err)
	}
	for i := first; i <= last; i++ {
		var entry raft.Log
		if err := r.store.Logs.GetLog(i, &entry); err != nil {
			return fmt.Errorf("read entry %d of the log: %w", i, err)
		}
		r.LastIndex, r.LastTerm = entry.Index, entry.Term
	}
	members := r.store.Membership()
	r.Index = members.Index
	for _, s := range members.Servers {
		r.Now = append(r.Now, Server{ID: string(s.ID), Address: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return nil
}

// TakesPart tells whether this server is among those that the cluster is recovered with.
func (r *Recovery) TakesPart() bool { return has(r.Next, r.config.ID) }

func has(servers []Server, id string) bool {
	return slices.ContainsFunc(servers, func(s Server) bool { return s.ID == id })
}

// Carry carries the recovery out, and moves peers.json out of the way if there is one. All entries of the log count as
// committed then.
func (r *Recovery) Carry() error { return recoverFrom(r.store, &r.config, r.Next) }

// Close ends the use of the server's files.
func (r *Recovery) Close() error { return r.store.Close() }

// recoverByPeers carries out what peers.json asks for, when a server starts.
func recoverByPeers(store *storage.Store, c *Config) error {
	if c.Dir == "" {
		return nil
	}
	servers, found, err := readPeers(filepath.Join(c.Dir, peersFile))
	if err != nil || !found {
		return err
	}
	return recoverFrom(store, c, servers)
}

// recoverFrom makes these servers the configuration of what a stopped server has.
func recoverFrom(store *storage.Store, c *Config, servers []Server) error {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = raft.ServerID(c.ID), c.RaftLog
	var next raft.Configuration
	for _, s := range servers {
		suffrage := raft.Nonvoter
		if s.Voter {
			suffrage = raft.Voter
		}
		next.Servers = append(next.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	if !has(servers, c.ID) {
		c.Log.Warn("this server is not in the recovered Raft configuration and will not participate", "id", c.ID)
	}
	db, err := state.Open(c.Schema.Tables...)
	if err != nil {
		return err
	}
	if err := store.ScheduleResync(storage.Position{}); err != nil {
		return err
	}
	machine := &fsm{db: db, schema: c.Schema, codec: NewCodec(c.Schema.Commands), log: c.Log, times: newDurations(c.Schema, nil)}
	_, nowhere := raft.NewInmemTransport("nowhere")
	defer nowhere.Close()
	if err := raft.RecoverCluster(conf, machine, store.Logs, store.Stable, store.Snapshots, nowhere, next); err != nil {
		return fmt.Errorf("recover the cluster in %s: %w", c.Dir, err)
	}
	if err := store.SetDiscarded(storage.Position{}); err != nil {
		return err
	}
	c.Log.Warn("recovered the Raft configuration; all local log entries are now committed", "servers", next.Servers)
	path := filepath.Join(c.Dir, peersFile)
	err = os.Rename(path, filepath.Join(c.Dir, usedPeers))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("recovery succeeded, but renaming peers.json failed; delete it before the next start: %w", err)
	}
	return atomicfile.SyncDir(c.Dir)
}
