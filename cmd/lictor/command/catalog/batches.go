package catalog

import (
	"iter"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/fanout"
)

// sendInBatches sends a request for each item, and yields the results in the order of items. The requests of a batch are concurrent,
// so that they share the fsyncs of the agent and the servers. Items that are ordered are never in one batch. Batches start with one
// item and grow, so that a token that is refused costs one request.
//
// After a failure, the caller must still report the rest of the batch. No further batch is sent, unless keepGoing is set.
func sendInBatches[T any](items []T, ordered func(a, b T) bool, send func(T) error, keepGoing bool) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for sent, failed := 0, false; sent < len(items) && (keepGoing || !failed); {
			batch := nextBatch(items[sent:], min(max(sent, 1), apiclient.MaxConcurrent), ordered)
			sent += len(batch)
			_, errs := fanout.Call(batch, func(item T) (any, error) { return nil, send(item) })
			for i, item := range batch {
				failed = failed || errs[i] != nil
				if !yield(item, errs[i]) {
					return
				}
			}
		}
	}
}

// nextBatch returns the first items, up to limit, of which no two are ordered.
func nextBatch[T any](items []T, limit int, ordered func(a, b T) bool) []T {
	for i, item := range items {
		if i == limit || slices.ContainsFunc(items[:i], func(earlier T) bool { return ordered(earlier, item) }) {
			return items[:i]
		}
	}
	return items
}

// servicesOrdered reports whether the result of registering or deregistering two services can depend on their order.
func servicesOrdered(a, b *catalog.ServiceDefinition) bool {
	if a.Identity() == b.Identity() || affectsOthers(a) || affectsOthers(b) {
		return true
	}
	others := b.Normalized().Checks
	return slices.ContainsFunc(a.Normalized().Checks, func(c *catalog.CheckDefinition) bool {
		return slices.ContainsFunc(others, func(other *catalog.CheckDefinition) bool { return checksOrdered(c, other) })
	})
}

// affectsOthers reports whether a service has a sidecar, may be one, or exposes checks. The agent assigns their ports in the order of
// registration, and removes a sidecar with its service.
func affectsOthers(d *catalog.ServiceDefinition) bool {
	hasSidecar := d.Connect != nil && d.Connect.SidecarService != nil
	exposesChecks := d.Proxy != nil && d.Proxy.Expose.Checks
	return hasSidecar || exposesChecks || strings.HasSuffix(d.Identity(), "-sidecar-proxy")
}

func checksOrdered(a, b *catalog.CheckDefinition) bool { return a.Identity() == b.Identity() }
