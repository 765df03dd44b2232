package xds

import (
	"maps"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"

	"lictor/internal/mesh/xds/resources"
)

// A trial sends variants of one resource to learn which extensions the proxy accepts, and changes no other resource meanwhile. A
// resource can also be rejected for a cause such as a port in use, which must not close other listeners.
type trial struct {
	candidates        []resources.Rejections // the first is being tried; the first that the proxy accepts takes effect
	original, variant *discoveryv3.Resource  // original may be nil
}

// continueTrials continues the trial of a response's resource, or starts one if the proxy has rejected an extended resource.
func (c *configuration) continueTrials(r *response, req *request) error {
	sub, rejected := c.delta.subscriptionOf(r.TypeUrl), req.GetErrorDetail() != nil
	for _, resource := range r.Resources {
		key := resources.Key{TypeURL: r.TypeUrl, Name: resource.Name}
		switch t := c.trials[key]; {
		case t != nil && resource == t.variant && !rejected:
			return c.adopt(t.candidates[0])
		case t != nil && resource == t.variant:
			t.candidates = t.candidates[1:]
			return c.try(key, t)
		case t != nil || !rejected || len(c.extended[key]) == 0 || resource.Version != sub.desired[key.Name].GetVersion():
		case len(r.Resources) > 1:
			sub.retry() // at once and one by one, to find the resource
		default:
			cause := resources.Rejection{Resource: key, Message: nackMessage(req), Suspected: true}
			return c.try(key, &trial{candidates: c.suspects(cause), original: resource})
		}
	}
	return nil
}

// suspects returns the candidates that leave out each extension of a rejected resource, and then more and more of them, harmless ones first.
func (c *configuration) suspects(cause resources.Rejection) (candidates []resources.Rejections) {
	without := func(ids ...resources.ExtensionID) {
		candidate := resources.Rejections{}
		maps.Copy(candidate, c.rejections)
		for _, id := range ids {
			candidate[id] = cause
		}
		candidates = append(candidates, candidate)
	}
	all := c.extended[cause.Resource]
	for _, id := range all {
		without(id)
	}
	for n := 2; n <= len(all); n++ {
		without(all[:n]...)
	}
	return candidates
}

// retryExtensions tries each rejected resource again with its extensions, in case the cause has gone.
func (c *configuration) retryExtensions() { c.update(c.startRetrials) }

func (c *configuration) startRetrials() error {
	for id, cause := range c.rejections {
		key := cause.Resource
		if _, stands := c.rejections[id]; !stands || c.trials[key] != nil { // an earlier iteration may have ended it
			continue
		}
		rest := maps.Clone(c.rejections)
		maps.DeleteFunc(rest, func(_ resources.ExtensionID, other resources.Rejection) bool { return other.Resource == key })
		original := c.delta.subscriptionOf(key.TypeURL).desired[key.Name]
		if err := c.try(key, &trial{candidates: []resources.Rejections{rest}, original: original}); err != nil {
			return err
		}
	}
	return nil
}

// try makes the variant for the next candidate due. Without one, it restores the original, which is then retried as usual.
func (c *configuration) try(key resources.Key, t *trial) (err error) {
	sub := c.delta.subscriptionOf(key.TypeURL)
	for ; len(t.candidates) > 0; t.candidates = t.candidates[1:] {
		if t.variant, err = c.variant(key, t.candidates[0]); err != nil {
			return err
		}
		unchanged, blames := t.variant.GetVersion() == t.original.GetVersion(), len(t.candidates[0]) > len(c.rejections)
		if t.variant == nil || (unchanged && !blames) {
			return c.adopt(t.candidates[0])
		}
		if !unchanged {
			c.trials[key] = t
			sub.sendAlone(t.variant)
			return nil
		}
	}
	delete(c.trials, key)
	sub.restore(key.Name, t.original)
	return nil
}

// variant returns a resource as it is without some extensions, or nil if it does not exist then.
func (c *configuration) variant(key resources.Key, invalid resources.Rejections) (*discoveryv3.Resource, error) {
	set, err := c.generator.Generate(c.snapshot, c.envoy, invalid)
	m := set.Find(key)
	if err != nil || m == nil {
		return nil, err
	}
	for _, g := range set.Guards {
		g.SetEpoch(c.delta.filters.epochID(g))
	}
	encoded, err := encode([]proto.Message{m}, func(proto.Message) string { return key.Name })
	return encoded[key.Name], err
}

func (c *configuration) adopt(invalid resources.Rejections) error {
	for id, r := range invalid {
		r.Suspected = false
		invalid[id] = r
	}
	c.rejections = invalid
	return c.generate()
}
