package raftstore

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"lictor/kv"
	"lictor/raftstore/storage"
)

// copyOf copies the storage of a server that has no snapshot.
func copyOf(t *testing.T, from *storage.Memory) *storage.Memory {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	to := storage.NewMemory()
	last, err := from.LastIndex()
	check(err)
	for index := uint64(1); index <= last; index++ {
		var entry raft.Log
		check(from.GetLog(index, &entry))
		check(to.StoreLog(&entry))
	}
	term, err := from.GetUint64([]byte("CurrentTerm"))
	check(err)
	check(to.SetUint64([]byte("CurrentTerm"), term))
	history, err := from.Get(addressHistoryKey)
	check(err)
	check(to.Set(addressHistoryKey, history))
	return to
}

// One half has the original of c and the other its clone, with and without the old leader.
func TestCloneGivesNoSecondLeader(t *testing.T) {
	for withClone, withOriginal := range map[string]string{"a": "b", "b": "a"} {
		synctest.Test(t, func(t *testing.T) {
			gossip := &fakeGossip{members: map[string]Member{}}
			c := newCluster(t, func(conf *Config) {
				switch conf.ID {
				case withClone:
					conf.AddressOf = gossip.address
				case "clone":
					conf.ID = "c"
				}
			}, "a", "b", "c")
			c.put("key", "old")
			time.Sleep(time.Second)
			half := []string{withClone, "clone"}
			for _, id := range half {
				c.net.partition(id, withOriginal, true)
				c.net.partition(id, "c", true)
			}
			c.set("clone", &testServer{memory: copyOf(t, c.server("c").memory), address: "clone:8300"})
			c.start("clone")
			gossip.setMember("c", "clone:8300", "alive")
			c.server(withClone).Reconnect()
			for range 100 {
				for _, id := range half {
					if _, err := c.server(id).Apply(context.Background(), &kv.Put{Key: "key"}); err == nil {
						t.Fatalf("%s committed a write in the half %v", id, half)
					}
				}
				time.Sleep(300 * time.Millisecond)
			}
			c.put("key", "new")
		})
	}
}

func newThreeServerAutopilotCluster(t *testing.T) (*cluster, *fakeGossip) {
	if raceEnabled {
		t.Skip("Raft reads a peer's ID without a lock while its address changes")
	}
	c, p := newAutopilotCluster(t)
	for _, id := range []string{"b", "c"} {
		p.setMember(id, c.add(id).address, "alive")
	}
	c.awaitMembers("ABC")
	c.requireConverged()
	return c, p
}

// restartAt restarts a server at an address with the given storage.
func (c *cluster) restartAt(p *fakeGossip, id, address string, disk *storage.Memory) {
	c.kill(id)
	c.set(id, &testServer{memory: disk, address: address})
	p.setMember(id, address, "alive")
	c.start(id)
}

func (c *cluster) awaitVoterAt(id, address string) {
	c.t.Helper()
	c.await(id+" is a voter at "+address, func() bool {
		s, _ := c.awaitLeader().store.Membership().Find(raft.ServerID(id))
		return s.Suffrage == raft.Voter && string(s.Address) == address
	})
}

func TestMovedServerCompletesQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newThreeServerAutopilotCluster(t)
		c.kill("a")
		c.restartAt(p, "b", "b-new:8300", c.server("b").memory)
		c.restartAt(p, "c", "c-new:8300", c.server("c").memory)
		c.awaitVoterAt("b", "b-new:8300")
		c.awaitVoterAt("c", "c-new:8300")
		c.requireConverged()
	})
}

func TestCloneReplacesOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newThreeServerAutopilotCluster(t)
		original := c.server("c").memory
		c.restartAt(p, "c", "clone:8300", copyOf(t, original))
		c.awaitVoterAt("c", "clone:8300")
		c.requireConverged()
		c.kill("a")
		c.requireConverged()

		c.restartAt(p, "c", "c:8300", original)
		time.Sleep(30 * time.Second)
		if leader := c.leader(); leader != "" {
			t.Errorf("%s leads with the vote of the replaced original", leader)
		}
	})
}

func TestWholeClusterIsCopiedToNewHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, p := newThreeServerAutopilotCluster(t)
		c.stop()
		for id, s := range c.all() {
			c.restartAt(p, id, id+"-new:8300", copyOf(t, s.memory))
		}
		for id := range c.all() {
			c.awaitVoterAt(id, id+"-new:8300")
		}
		c.kill(c.awaitLeader().ID)
		c.requireConverged()
	})
}

func TestAddressHistory(t *testing.T) {
	history := addressHistory{}.advance("dir", "configured", "moved")
	if !slices.Equal(history.Addresses, []string{"configured", "moved"}) {
		t.Errorf("first start after an upgrade: %v", history)
	}
	for i := range 3 * maxAddresses {
		history = history.advance("dir", "configured", fmt.Sprint(i))
	}
	if len(history.Addresses) != maxAddresses || history.Addresses[0] != "configured" {
		t.Errorf("after many moves: %v", history)
	}
	if history = history.advance("copy", "configured", "new"); !slices.Equal(history.Addresses, []string{"new"}) {
		t.Errorf("copy: %v", history)
	}
}

func TestCopiedDirectoryStartsNewAddressHistory(t *testing.T) {
	original, copied := t.TempDir(), filepath.Join(t.TempDir(), "raft")
	run := func(dir, advertise string) []string {
		n := open(t, func(c *Config) { c.Dir, c.Advertise = dir, address(advertise) })
		defer n.Stop()
		return n.trans.clones.addresses()
	}
	run(original, "first:8300")
	if err := os.CopyFS(copied, os.DirFS(original)); err != nil {
		t.Fatal(err)
	}
	if got := run(original, "second:8300"); !slices.Equal(got, []string{"first:8300", "second:8300"}) {
		t.Errorf("moved: %v", got)
	}
	if got := run(copied, "second:8300"); !slices.Equal(got, []string{"second:8300"}) {
		t.Errorf("copied: %v", got)
	}
}
