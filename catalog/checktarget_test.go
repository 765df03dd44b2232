package catalog

import (
	"context"
	"testing"

	"lictor/internal/rpc"
	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfCheckTargetIsRun(t *testing.T) {
	fieldcheck.Conversion[CheckTarget]{
		Convert: func(c *CheckTarget) any { return c.CheckDefinition() },
		Dropped: map[string]string{"SessionName": "session checks do not run"},
	}.Run(t)
}

func TestEveryFieldOfCheckDefinitionIsInItsTarget(t *testing.T) {
	const inRow = "stored in the check"
	fieldcheck.Conversion[CheckDefinition]{
		Convert: func(d *CheckDefinition) any { return d.Target() },
		Dropped: map[string]string{"ID": inRow, "CheckID": inRow, "Name": inRow, "Notes": inRow, "ServiceID": inRow, "Status": inRow,
			"Token": "never replicated", "OutputMaxSize": "stored beside the target"},
	}.Run(t)
}

func TestThresholdsAreDroppedUntilTheirFeatureIsAvailable(t *testing.T) {
	for want, err := range map[int]error{3: nil, 0: rpc.Errorf(rpc.Invalid, "not finalized")} {
		var required string
		s := &Service{RequireFeature: func(_ context.Context, name string) error { required = name; return err }}
		c := &Check{Definition: CheckTarget{FailuresBeforeCritical: 3}}
		if err := s.RequireCheckFeatures(t.Context(), c); err != nil || required != ThresholdsFeature || c.Definition.FailuresBeforeCritical != want {
			t.Errorf("got %d, %v after requiring %q, want %d", c.Definition.FailuresBeforeCritical, err, required, want)
		}
	}
}
