package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"lictor/gossip"
	"lictor/internal/apiclient"
)

// keyringRemedy applies to every error of poolKeyring.accepts.
const keyringRemedy = "finish any key rotation, so that \"consul keyring -list\" shows one key, and set encrypt to that key; " +
	"or copy serf/local.keyring and serf/remote.keyring from a Consul server's data directory to that of each Lictor server"

// A poolKeyring describes the keys of a Consul gossip pool by their fingerprints.
type poolKeyring struct {
	Accepted []string // every member can decrypt with these
	InUse    []string // some member may encrypt with these
}

// accepts returns an error unless a server with these keys, primary key first, can exchange gossip with every member.
func (p *poolKeyring) accepts(keys []string) error {
	switch {
	case len(keys) == 0:
		return errors.New("it has no gossip key")
	case !slices.Contains(p.Accepted, keys[0]):
		return errors.New("its gossip key is not installed on every member")
	case slices.ContainsFunc(p.InUse, func(key string) bool { return !slices.Contains(keys, key) }):
		return errors.New("it lacks a gossip key that members may encrypt with")
	}
	return nil
}

// listKeyring queries every member of the LAN or the WAN pool. For the WAN pool, Consul also queries all other datacenters.
func listKeyring(ctx context.Context, cl *apiclient.Client, wan bool) (*poolKeyring, error) {
	query := url.Values{"local-only": {"true"}}
	if wan {
		query = nil
	}
	var pools []gossip.KeyringResponse
	if err := cl.Get(ctx, "/v1/operator/keyring", query, &pools); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(pools, func(p gossip.KeyringResponse) bool { return p.WAN == wan && p.Segment == "" })
	if i < 0 {
		return nil, errors.New("the response of /v1/operator/keyring lacks the pool")
	}
	pool, keyring := pools[i], new(poolKeyring)
	for text, members := range pool.Keys {
		key, err := gossip.ParseKey(text)
		if err != nil {
			return nil, err
		}
		if members >= pool.NumNodes {
			keyring.Accepted = append(keyring.Accepted, gossip.KeyFingerprint(key))
		}
		if len(pool.PrimaryKeys) == 0 || pool.PrimaryKeys[text] > 0 { // Consul 1.7 does not report the primary keys
			keyring.InUse = append(keyring.InUse, gossip.KeyFingerprint(key))
		}
	}
	return keyring, nil
}

// keyringAttempts limits the queries of the LAN keyring. A query travels by gossip, so a healthy member can miss it, especially
// while the pool still gossips to members that have just left.
const keyringAttempts = 3

// keyrings holds the keyrings that the Lictor servers must match. A nil one is not compared.
type keyrings struct{ LAN, WAN *poolKeyring }

// listKeyrings lists the LAN keyring and, in a federation, the WAN keyring. One unreachable datacenter makes the latter fail.
// Keyring operations change both alike, so the LAN keyring is then used for both, and warn is called.
func listKeyrings(ctx context.Context, cl *apiclient.Client, federated bool, warn func(error)) (k keyrings, err error) {
	for range keyringAttempts {
		k.LAN, err = listKeyring(ctx, cl, false)
		if status, ok := errors.AsType[*apiclient.Status](err); !ok || status.Code != http.StatusInternalServerError {
			break
		}
	}
	if err != nil || !federated {
		return k, err
	}
	k.WAN, err = listKeyring(ctx, cl, true)
	if err != nil {
		k.WAN = k.LAN
		warn(err)
	}
	return k, nil
}

// accept returns an error unless a server with these key fingerprints can join the pools.
func (k keyrings) accept(lan, wan []string) error {
	if k.LAN != nil {
		if err := k.LAN.accepts(lan); err != nil {
			return fmt.Errorf("cannot join the LAN gossip pool: %w", err)
		}
	}
	if k.WAN != nil {
		if err := k.WAN.accepts(wan); err != nil {
			return fmt.Errorf("cannot join the WAN gossip pool: %w", err)
		}
	}
	return nil
}
