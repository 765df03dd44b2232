package controller

import (
	"context"
	"errors"
	"net/http"
	"slices"
)

// Every Service of the servers selects servingLabel, except the headless one.
const servingLabel = "lictor/serving"

// labelServers takes isolated servers out of the Services while others have a leader.
func (c *controller) labelServers(ctx context.Context, p *pass) error {
	hasLeader := slices.ContainsFunc(p.servers, func(s server) bool { return s.voting })
	var errs []error
	for _, s := range p.servers {
		serving := !hasLeader || !s.isolated
		if s.uid == "" || (s.labels[servingLabel] == "true") == serving {
			continue
		}
		labels := map[string]any{servingLabel: nil}
		if serving {
			labels[servingLabel] = "true"
		}
		err := c.kube.call(ctx, http.MethodPatch, "pods/"+s.name, map[string]any{"metadata": map[string]any{"uid": s.uid, "labels": labels}}, nil)
		if err == nil {
			c.log.Info("labeled server pod", "pod", s.name, "serving", serving)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
