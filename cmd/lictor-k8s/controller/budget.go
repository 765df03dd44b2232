package controller

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	// blockedAnnotation says why the controller has set the budget's maxUnavailable to 0.
	blockedAnnotation = "lictor/evictions-blocked"
	budgetManager     = "lictor-controller"
)

// budget is the part of a PodDisruptionBudget that the controller reads.
type budget struct {
	Metadata metav1.ObjectMeta
	Spec     struct{ MaxUnavailable any }
}

func (c *controller) budgetPath() string { return "poddisruptionbudgets/" + c.StatefulSet }

// maintainBudget refuses evictions while the cluster cannot spare a server.
func (c *controller) maintainBudget(ctx context.Context, p *pass) error {
	if p.servers == nil {
		return nil
	}
	var b budget
	if err := c.kube.get(ctx, c.budgetPath(), &b); err != nil {
		return err
	}
	reason := cannotSpare(p)
	previous, blocked := b.Metadata.Annotations[blockedAnnotation]
	var err error
	switch {
	case reason != nil && (b.Spec.MaxUnavailable != 0.0 || (blocked && previous != reason.Error())):
		err = c.setBudget(ctx, &b, 0, reason.Error())
	case reason == nil && blocked:
		err = c.setBudget(ctx, &b, 1, nil)
	}
	if reason != nil {
		reason = fmt.Errorf("evictions are blocked: %w", reason)
	}
	return errors.Join(reason, err, c.disownBudget(ctx, b))
}

// cannotSpare returns a reason that Kubernetes cannot see. The budget itself accounts for pods that are missing or not ready,
// including new servers that do not vote yet, and still lets a drain evict the one pod that is broken.
func cannotSpare(p *pass) error {
	if p.set.Status.Replicas > p.set.Spec.Replicas {
		return errors.New("surplus servers are leaving")
	}
	peers := 0
	for _, s := range p.servers {
		if s.isolated {
			return fmt.Errorf("pod %s has no leader or does not vote", s.name)
		}
		peers = max(peers, s.peers)
	}
	if peers > len(p.servers) && !p.peersHealthy {
		return fmt.Errorf("raft has %d voters for %d pods, and not all are known to be healthy", peers, len(p.servers))
	}
	return nil
}

// setBudget updates b. A nil reason removes the annotation.
func (c *controller) setBudget(ctx context.Context, b *budget, maxUnavailable int, reason any) error {
	return c.patchBudget(ctx, b, map[string]any{
		"metadata": map[string]any{"annotations": map[string]any{blockedAnnotation: reason}},
		"spec":     map[string]any{"maxUnavailable": maxUnavailable},
	})
}

func (c *controller) patchBudget(ctx context.Context, b *budget, patch map[string]any) error {
	var updated budget
	err := c.kube.call(ctx, http.MethodPatch, c.budgetPath()+"?fieldManager="+budgetManager, patch, &updated)
	if err == nil {
		*b = updated
	}
	return err
}

// disownBudget gives up the ownership of the fields that the controller has changed. Server-side apply would fail on them.
func (c *controller) disownBudget(ctx context.Context, b budget) (err error) {
	// The disruption controller updates the status just after each change, which causes a conflict.
	for range 5 {
		others := slices.DeleteFunc(slices.Clone(b.Metadata.ManagedFields), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == budgetManager })
		if len(others) == len(b.Metadata.ManagedFields) {
			return nil
		}
		err = c.patchBudget(ctx, &b, map[string]any{"metadata": map[string]any{"resourceVersion": b.Metadata.ResourceVersion, "managedFields": others}})
		b = budget{}
		if err == nil || c.kube.get(ctx, c.budgetPath(), &b) != nil {
			break
		}
	}
	return err
}
