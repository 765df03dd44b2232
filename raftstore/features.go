package raftstore

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

//msgp:ignore FeatureGate
//go:generate go tool msgp -o features_gen.go -tests=false -io=false

// RequireFeature records that every Raft peer must support a server feature. It is both the command and the stored row.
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
	// Advertised returns the features of the server with this ID, or nil if it is unknown.
	Advertised func(id string) []string

	once sync.Once
	busy chan struct{}
}

// lock serializes requiring a feature with adding a peer. It is held across Raft writes, so it uses a channel: waiting for a
// mutex would stop the fake clock of cluster tests.
func (g *FeatureGate) lock() (unlock func()) {
	g.once.Do(func() { g.busy = make(chan struct{}, 1) })
	g.busy <- struct{}{}
	return func() { <-g.busy }
}

// Supported fails unless every Raft peer supports the feature. It writes nothing.
func (g *FeatureGate) Supported(name string) error {
	if RequiredFeatures.Get(g.Node.DB().Read().Unwatched(), name) != nil {
		return nil
	}
	return g.ifSupported([]string{name}, func() error { return nil })
}

// Require fails unless every Raft peer supports the feature, and then keeps servers without it out of Raft. Call it before
// writing the feature's first command.
func (g *FeatureGate) Require(ctx context.Context, name string) error {
	if RequiredFeatures.Get(g.Node.DB().Read().Unwatched(), name) != nil {
		return nil
	}
	return g.ifSupported([]string{name}, func() error {
		_, err := g.Node.Apply(ctx, &RequireFeature{name})
		return err
	})
}

// ifSupported runs write if all peers support the features. No peer is added meanwhile. A nil gate checks nothing.
func (g *FeatureGate) ifSupported(names []string, write func() error) error {
	if g == nil || len(names) == 0 {
		return write()
	}
	defer g.lock()()
	peers, _, err := g.Node.Servers()
	if err != nil {
		return err
	}
	for _, p := range peers {
		for _, name := range names {
			if !slices.Contains(g.Advertised(p.ID), name) {
				return rpc.Errorf(rpc.Invalid, "server %s at %s does not support %s: upgrade or remove it first", p.ID, p.Address, name)
			}
		}
	}
	return write()
}

// Check returns an error if a server lacks a required feature. A nil gate accepts every server.
func (g *FeatureGate) Check(id string) error {
	if g == nil {
		return nil
	}
	for f := range RequiredFeatures.All(g.Node.DB().Read().Unwatched()) {
		if !slices.Contains(g.Advertised(id), f.Name) {
			return fmt.Errorf("the server does not support %s, which this cluster has used", f.Name)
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
