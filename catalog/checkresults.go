package catalog

import (
	"fmt"

	"lictor/internal/foundation/shorten"
	"lictor/internal/state"
)

//go:generate go tool msgp -o checkresults_gen.go -tests=false -io=false

// MaxCheckResults is the number of results that one UpdateChecks command should hold at most.
const MaxCheckResults = 128

// UpdateChecks is the command that stores the results of checks that the servers run.
type UpdateChecks struct {
	Results []CheckResult
}

// A CheckResult changes one check. It has no effect if the check was changed or removed since ModifyIndex.
type CheckResult struct {
	Node, CheckID  string
	ModifyIndex    uint64
	Status, Output string
	Deregister     bool // remove the check's instance instead of updating the check
}

// Result returns a result that sets the status and output of this version of the check.
func (c *Check) Result(status, output string) CheckResult {
	return CheckResult{Node: c.Node, CheckID: c.CheckID, ModifyIndex: c.ModifyIndex, Status: status, Output: output}
}

// Apply returns the results that took effect, as a []CheckResult.
func (u *UpdateChecks) Apply(tx *state.Tx) (any, error) {
	var applied []CheckResult
	for _, r := range u.Results {
		c := FindCheck(tx, r.Node, r.CheckID)
		if c == nil || c.ModifyIndex != r.ModifyIndex {
			continue
		}
		if r.Deregister {
			RemoveInstance(tx, c.Node, c.ServiceID)
		} else {
			row := *c
			row.Status, row.Output = r.Status, r.Output
			PutCheck(tx, c.Node, &row)
		}
		applied = append(applied, r)
	}
	return applied, nil
}

// TruncateOutput cuts the output of a TTL check to limit bytes and appends Consul's truncation notice.
func TruncateOutput(output string, limit int) string {
	if len(output) <= limit {
		return output
	}
	return fmt.Sprintf("%s ... (captured %d of %d bytes)", shorten.Text(output, limit), limit, len(output))
}
