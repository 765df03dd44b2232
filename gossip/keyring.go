package gossip

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/hashicorp/serf/serf"
)

// MaxRelayFactor is the highest relay factor of a keyring operation.
const MaxRelayFactor = 5

// Consul-compatible error texts for keyring operations.
const (
	TextPrimaryKey = "Removing the primary key is not allowed"
	TextUnknownKey = "Requested key is not in the keyring"
)

// KeyringReport summarizes the members' responses to a keyring operation.
type KeyringReport struct {
	// Keys and PrimaryKeys count the members that have each base64 key installed, and as their primary key.
	Keys        map[string]int
	PrimaryKeys map[string]int
	// Messages holds error messages by member name.
	Messages map[string]string
	NumNodes int
	NumResp  int
	NumErr   int
	// Unresponsive names the members that did not respond, in sorted order.
	Unresponsive []string
}

// KeyOptions are the options of a keyring operation.
type KeyOptions struct {
	// RelayFactor is the number of other members that relay each response, from 0 to MaxRelayFactor.
	RelayFactor uint8
}

// keyOperation is one of the operations of serf's key manager.
type keyOperation func(*serf.KeyManager, *serf.KeyRequestOptions) (*serf.KeyResponse, error)

// run returns the result of op, or ErrNotRunning once serf shuts down. Serf cannot cancel the query, which ends at its timeout.
func (op keyOperation) run(s *serf.Serf, opts KeyOptions) (*serf.KeyResponse, error) {
	var resp *serf.KeyResponse
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		resp, err = op(s.KeyManager(), &serf.KeyRequestOptions{RelayFactor: opts.RelayFactor})
	}()
	select {
	case <-done:
		if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
			err = errKeyEncoding
		}
		return resp, err
	case <-s.ShutdownCh():
		return nil, ErrNotRunning
	}
}

// Encrypted reports whether the pool has a keyring.
func (p *Pool) Encrypted() bool { return p.keys.ring != nil }

// PrimaryKey returns the base64 key that the pool encrypts with, or "" if encryption is off.
func (p *Pool) PrimaryKey() string {
	if p.keys.ring == nil {
		return ""
	}
	return base64.StdEncoding.EncodeToString(p.keys.ring.GetPrimaryKey())
}

// SaveKeyring persists the keyring without waiting for another member to verify the key. An agent that bootstraps a cluster calls
// it.
func (p *Pool) SaveKeyring() error { return p.keys.save() }

// ListKeys queries all members for their keys. Concurrent callers may share a report, and must not modify it.
func (p *Pool) ListKeys(ctx context.Context, opts KeyOptions) (KeyringReport, error) {
	return p.keyLists[min(opts.RelayFactor, MaxRelayFactor)].Do(ctx, func(ctx context.Context) (KeyringReport, error) {
		return p.runKeyOperation(ctx, opts, (*serf.KeyManager).ListKeysWithOptions)
	})
}

// InstallKey adds a key to all members' keyrings. Like the other keyring operations, it returns the report even with an error.
func (p *Pool) InstallKey(ctx context.Context, key string, opts KeyOptions) (KeyringReport, error) {
	return p.runKeyOperation(ctx, opts, func(m *serf.KeyManager, o *serf.KeyRequestOptions) (*serf.KeyResponse, error) {
		return m.InstallKeyWithOptions(key, o)
	})
}

// UseKey makes key the primary key of all members. It fails without changes if only some members confirm having the key, because
// the rest would be cut off.
func (p *Pool) UseKey(ctx context.Context, key string, opts KeyOptions) (KeyringReport, error) {
	if report, err := p.ListKeys(ctx, opts); report.isPartial(report.Keys[key]) {
		return report, report.partialError("key is not installed on all members: install it first", report.Keys[key], err)
	}
	return p.runKeyOperation(ctx, opts, func(m *serf.KeyManager, o *serf.KeyRequestOptions) (*serf.KeyResponse, error) {
		return m.UseKeyWithOptions(key, o)
	})
}

// RemoveKey removes a non-primary key from all members. It fails without changes if only some members report it as their primary
// key, because they would be cut off.
func (p *Pool) RemoveKey(ctx context.Context, key string, opts KeyOptions) (KeyringReport, error) {
	if report, err := p.ListKeys(ctx, opts); report.isPartial(report.PrimaryKeys[key]) {
		return report, report.partialError("key is still the primary key of some members: switch to another key first", report.PrimaryKeys[key], err)
	}
	return p.runKeyOperation(ctx, opts, func(m *serf.KeyManager, o *serf.KeyRequestOptions) (*serf.KeyResponse, error) {
		return m.RemoveKeyWithOptions(key, o)
	})
}

// isPartial reports whether n is some, but not all, of the members.
func (r *KeyringReport) isPartial(n int) bool { return n > 0 && n < r.NumNodes }

// partialError returns the error for an operation that was refused because only n members have the key.
func (r *KeyringReport) partialError(reason string, n int, err error) error {
	if err != nil {
		return fmt.Errorf("%s (%d of %d members have it; %w)", reason, n, r.NumNodes, err)
	}
	return fmt.Errorf("%s (%d of %d members have it)", reason, n, r.NumNodes)
}

func (p *Pool) runKeyOperation(ctx context.Context, opts KeyOptions, op keyOperation) (KeyringReport, error) {
	var report KeyringReport
	done := make(chan KeyringReport, 1)
	query := func(s *serf.Serf) error {
		unresponsive := pingMembers(s, opts)
		resp, err := op.run(s, opts)
		r := reportOf(resp)
		if names := unresponsive(); r.NumResp < r.NumNodes {
			r.Unresponsive = names
		}
		done <- r
		return err
	}
	err := p.await(ctx, func() error { return p.withQueryLock(ctx, query) })
	select {
	case report = <-done:
	default:
	}
	return report, err
}

// consulMessage capitalizes two of serf's error messages as Consul's API does.
func consulMessage(message string) string {
	switch message {
	case "removing the primary key is not allowed":
		return TextPrimaryKey
	case "requested key is not in the keyring":
		return TextUnknownKey
	}
	return message
}

func reportOf(r *serf.KeyResponse) KeyringReport {
	if r == nil {
		return KeyringReport{}
	}
	for name, text := range r.Messages {
		r.Messages[name] = consulMessage(text)
	}
	return KeyringReport{
		Keys: r.Keys, PrimaryKeys: r.PrimaryKeys, Messages: r.Messages,
		NumNodes: r.NumNodes, NumResp: r.NumResp, NumErr: r.NumErr,
	}
}
