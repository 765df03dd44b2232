package configentry

import (
	"context"
	"fmt"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/state"
)

// A consulRule is a rule that Consul has, and that entries in Lictor can break. A Consul secondary datacenter validates the entries that it
// replicates. If it rejects one, it keeps the former version and delays all other entries by up to two minutes. Zero means no rule.
type consulRule int

const (
	// noInheritedProtocol makes a service-defaults entry without Protocol mean tcp, whatever proxy-defaults says.
	noInheritedProtocol consulRule = iota + 1
	// exactTCPListeners makes an ingress tcp listener require a tcp service.
	exactTCPListeners
)

var consulRules = []consulRule{noInheritedProtocol, exactTCPListeners}

// explain adds the reason and the remedy to a violation of the rule.
func (r consulRule) explain(err error) error {
	remedy := "set Protocol in the service-defaults entries, which do not inherit it in Consul"
	if r == exactTCPListeners {
		remedy = "give the listener and the service the same protocol"
	}
	return fmt.Errorf("%w (a Consul datacenter in the federation could not replicate this: %s)", err, remedy)
}

func (s *Service) replicatesToConsul() bool {
	return s.HasConsulSecondary != nil && s.HasConsulSecondary()
}

// admitForConsul rejects a pending write or deletion that a Consul secondary would reject. As in admitChange, entries that
// break a rule already do not block a change of the discovery chains, whose repair can take several writes.
func (s *Service) admitForConsul(pending entryView, changed *Entry) error {
	if !s.replicatesToConsul() {
		return nil
	}
	selfContained := changed.Kind == ServiceIntentions || changed.Kind == IngressGateway
	for _, rule := range consulRules {
		after := pending
		after.consulRule = rule
		err := after.checkConsistency(changed)
		if err == nil {
			continue
		}
		if before := (&entryView{tx: pending.tx, consulRule: rule}); selfContained || before.checkConsistency(changed) == nil {
			return rule.explain(err)
		}
	}
	return nil
}

// admitSourceForConsul is admitForConsul for one intention.
func (s *Service) admitSourceForConsul(tx *state.Tx, destination string, source *Source) error {
	if len(source.Permissions) == 0 || !s.replicatesToConsul() {
		return nil
	}
	inLictor := (&entryView{tx: tx}).protocol(destination)
	inConsul := (&entryView{tx: tx, consulRule: noInheritedProtocol}).protocol(destination)
	if IsL7(inLictor) && !IsL7(inConsul) {
		return noInheritedProtocol.explain(errNotL7(nil, destination, inConsul))
	}
	return nil
}

// rejectedByConsul returns the reason for which a Consul secondary rejects a stored entry, or nil.
func rejectedByConsul(tx *state.Tx, e *Entry) error {
	for _, rule := range consulRules {
		var err error
		switch view := (&entryView{tx: tx, consulRule: rule}); e.Kind {
		case ServiceRouter, ServiceSplitter, ServiceResolver:
			err = (&chainValidator{entryView: view, visited: map[chainNode]int{}}).checkChain(e.Name)
		case ServiceIntentions:
			err = view.checkIntentions(e.Name)
		case IngressGateway:
			err = view.checkIngress(e)
		}
		if err != nil {
			return rule.explain(err)
		}
	}
	return nil
}

const (
	// consulLintInterval is how often LintForConsul looks for a Consul datacenter and for changed entries.
	consulLintInterval = 30 * time.Second
	// maxConsulWarnings limits the entries that one pass of LintForConsul logs.
	maxConsulWarnings = 20
)

// LintForConsul logs the stored entries that a Consul secondary rejects, when such a datacenter appears and after each change of
// the entries. It runs on the leader until ctx ends.
func (s *Service) LintForConsul(ctx context.Context) {
	var linted uint64 // the index of the entries; 0 without a Consul secondary
	for retry.Sleep(ctx, consulLintInterval) == nil {
		if !s.replicatesToConsul() {
			linted = 0
			continue
		}
		tx := s.Log.DB().ReadUnwatched()
		if index := max(tx.Changed(Entries.Name()), tx.Restored()); index != linted {
			linted = index
			s.logRejectedByConsul(ctx, tx)
		}
	}
}

func (s *Service) logRejectedByConsul(ctx context.Context, tx *state.Tx) {
	logged := 0
	for e := range Entries.All(tx) {
		if s.Logger == nil || logged == maxConsulWarnings || ctx.Err() != nil {
			return
		}
		if err := rejectedByConsul(tx, e); err != nil {
			logged++
			s.Logger.Warn("Consul secondary datacenters reject this config entry, which delays the replication of all entries and intentions",
				"kind", e.Kind, "name", e.Name, "error", err)
		}
	}
}
