package initialize

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"flag"
	"net/http"
	"os"
	"strconv"
	"strings"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/gossip"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/textfile"
)

func newGossipKey() string {
	secret := make([]byte, 32)
	rand.Read(secret)
	return base64.StdEncoding.EncodeToString(secret)
}

// NewRotateGossipKey implements "lictor init rotate-gossip-key".
func NewRotateGossipKey(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	r := newRotation(fs, c)
	return func(ctx context.Context, args []string) error {
		defer r.held.release()
		if err := r.load(ctx, args); err != nil {
			return err
		}
		err := r.unlessForced(func() error { return r.checkMembers(ctx, r.checkAllRunning) })
		if err != nil {
			return err
		}
		api, err := r.connectTo(ctx, r.clusters[0])
		if err != nil {
			return err
		}
		if err := r.replaceGossipKey(ctx, api); err != nil {
			return cli.Failf("Error rotating the gossip key: %w\nRun the command again to continue with the same key.", err)
		}
		return nil
	}
}

// checkAllRunning fails if an agent would miss the new key. Its keyring file would override the key in its new configuration.
func (r *rotation) checkAllRunning(cl *cluster, all []apiclient.Member) error {
	states := map[string]string{}
	for _, m := range all {
		states[m.Name] = m.State()
		if m.State() == "failed" {
			return cli.Failf("The member %q of %s is failed, and would miss the new key. Start it, or remove it with lictor force-leave", m.Name, cl.Datacenter)
		}
	}
	records, err := cl.readTokens()
	if err != nil {
		return err
	}
	for _, a := range cl.agents {
		// The cluster forgets members that have left, so a production agent with a token counts as deployed.
		deployed := states[a.Name] != "" || (cl.Production && records[a.Name] != nil && records[a.Name].Created)
		switch {
		case states[a.Name] == "alive":
		case deployed:
			return cli.Failf("The agent %s of %s is not running, and would miss the new key. Start it, or drop it with lictor init remove", a.Name, cl.Datacenter)
		default:
			r.console.Warnf("Warning: %s is not a member of %s. If it has run before, delete serf/*.keyring from its data directory\n", a.Name, cl.Datacenter)
		}
	}
	return nil
}

// replaceGossipKey saves the new key before any member has it, and deletes that file when no other key is left.
func (r *rotation) replaceGossipKey(ctx context.Context, api *apiclient.Client) error {
	w := &writer{cluster: r.clusters[0]}
	pending := w.path("gossip-key.next")
	if !exists(pending) {
		w.file(pending, []byte(newGossipKey()+"\n"), certfile.SecretMode)
	}
	text, err := textfile.Read(pending)
	if w.fail(err); w.err != nil {
		return w.err
	}
	key := strings.TrimSpace(string(text))
	if err := changeKeyring(ctx, api, http.MethodPost, key); err != nil {
		return err
	}
	r.console.Printf("==> Installed a new gossip key on all members\n")
	if err := changeKeyring(ctx, api, http.MethodPut, key); err != nil {
		return err
	}
	for _, w.cluster = range r.clusters {
		w.setWhere("encrypt", strconv.Quote(key), func(s settings) bool { return s.value("encrypt") != "" })
	}
	if w.err != nil {
		return w.err
	}
	r.console.Printf("==> Made it the primary key, and saved it in %s\n", r.clusters[0].dir)
	if err := removeOtherKeys(ctx, api, key); err != nil {
		return err
	}
	r.console.Printf("==> Removed the old keys\n")
	return os.Remove(pending)
}

const keyringPath = "/v1/operator/keyring"

func changeKeyring(ctx context.Context, api *apiclient.Client, method, key string) error {
	return cli.Send(ctx, api, method, keyringPath, map[string]string{"Key": key}, nil)
}

func removeOtherKeys(ctx context.Context, api *apiclient.Client, keep string) error {
	var pools []gossip.KeyringResponse
	if err := api.Get(ctx, keyringPath, nil, &pools); err != nil {
		return err
	}
	done := map[string]bool{keep: true}
	for _, pool := range pools {
		for key := range pool.Keys {
			if done[key] {
				continue
			}
			if err := changeKeyring(ctx, api, http.MethodDelete, key); err != nil {
				return err
			}
			done[key] = true
		}
	}
	return nil
}
