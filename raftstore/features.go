package raftstore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"lictor/internal/foundation/ctxmutex"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore FeatureGate
//go:generate go tool msgp -o features_gen.go -tests=false -io=false

// RequireFeature records that every Raft peer must support a server feature. It is the stored row, and a command in old logs.
// It is never undone, because the Raft log may still hold the feature's commands.
type RequireFeature struct{ Name string }

// RequiredFeatures holds the server features that the cluster has used.
var RequiredFeatures = state.NewTable("server-features", func(f *RequireFeature) string { return f.Name })

// Apply stores the requirement.
func (f *RequireFeature) Apply(tx *state.Tx) (any, error) {
	RequiredFeatures.Insert(tx, f)
	return nil, nil
}

// A FeatureGate keeps commands and tables away from servers that cannot decode them. It works on the leader.
type FeatureGate struct {
	Node *Node
	// ReleaseOf returns the release that the server with this ID advertises, or "" if it is unknown or advertises none.
	ReleaseOf func(id string) string
	// Releases says which release introduced each feature.
	Releases Releases

	busy ctxmutex.Mutex
}

// lock serializes requiring a feature with adding a peer. It is held across Raft writes.
func (g *FeatureGate) lock() (unlock func()) {
	_ = g.busy.Lock(context.Background()) // fails only if the context ends
	return g.busy.Unlock
}

func (g *FeatureGate) supports(id, feature string) bool {
	return g.Releases.Supports(g.ReleaseOf(id), feature)
}

// Require fails unless every Raft peer supports the feature, and then keeps servers without it out of Raft.
// Call Require before writing the feature's first command.
func (g *FeatureGate) Require(ctx context.Context, name string) error {
	tx := g.Node.DB().ReadUnwatched()
	if RequiredFeatures.Get(tx, name) != nil {
		return nil
	}
	return g.ifSupported([]string{name}, func() error {
		_, err := g.Node.Apply(ctx, g.Releases.requirement(name))
		return err
	})
}

// ifSupported runs write, which makes the features required, if all peers support them. No peer is added meanwhile.
// A nil gate checks nothing.
func (g *FeatureGate) ifSupported(names []string, write func() error) error {
	if g == nil {
		return write()
	}
	before := g.Node.DB().ReadUnwatched()
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !g.Releases.isNew(name) || RequiredFeatures.Get(before, name) != nil
	})
	if len(names) == 0 {
		return write()
	}
	defer g.lock()()
	peers, _, err := g.Node.Servers()
	if err != nil {
		return err
	}
	for _, p := range peers {
		for _, name := range names {
			if !g.supports(p.ID, name) {
				return rpc.Errorf(rpc.Invalid, "server %s at %s does not support %s: upgrade or remove it first", p.ID, p.Address, name)
			}
		}
	}
	if err := write(); err != nil {
		return err
	}
	g.logEndOfRollback(before, names)
	return nil
}

// logEndOfRollback warns if features that were not required before have raised the oldest release that can read the data.
func (g *FeatureGate) logEndOfRollback(before *state.Tx, names []string) {
	was := g.Releases.oldest(requiredNames(before))
	now := g.Releases.oldest(requiredNames(g.Node.DB().ReadUnwatched()))
	if now != was && ClusterID(before) != "" {
		g.Node.Log.Warn("rollback to older releases is no longer possible", "features", strings.Join(names, ","), "oldest_release", now)
	}
}

func requiredNames(tx *state.Tx) []string {
	var names []string
	for f := range RequiredFeatures.All(tx) {
		names = append(names, f.Name)
	}
	return names
}

// Check returns an error if a server lacks a required feature. A nil gate accepts every server.
func (g *FeatureGate) Check(id string) error {
	if g == nil {
		return nil
	}
	for f := range RequiredFeatures.All(g.Node.DB().ReadUnwatched()) {
		if !g.supports(id, f.Name) {
			needed := g.Releases.introducedIn(f.Name)
			return fmt.Errorf("the server's release is %s, and this cluster needs %s or later", cmp.Or(g.ReleaseOf(id), notInGossip), needed)
		}
	}
	return nil
}

// Admit runs add if the server passes Check. No feature becomes required meanwhile.
func (g *FeatureGate) Admit(id string, add func() error) error {
	if g != nil {
		defer g.lock()()
	}
	if err := g.Check(id); err != nil {
		return err
	}
	return add()
}
