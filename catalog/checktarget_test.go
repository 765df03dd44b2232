package catalog

import (
	"testing"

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
