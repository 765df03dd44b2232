package httpapi

import (
	"net/http"

	"lictor/raftstore/verify"
)

// verifyReport returns the result of the latest replica verification.
func (h operatorHandler) verifyReport(_ http.ResponseWriter, r *http.Request) (any, error) {
	report, err := call(h.Server, r, verify.LastMethod, &struct{}{})
	if report.Servers == nil {
		report.Servers = []verify.Replica{}
	}
	return report, explainOldLeader(err)
}

// verify compares the servers' states now. A difference is a result, not an error.
func (h operatorHandler) verify(_ http.ResponseWriter, r *http.Request) (any, error) {
	report, err := call(h.Server, r, verify.RunMethod, &struct{}{})
	return report, explainOldLeader(err)
}

// explainOldLeader replaces the "unknown method" error of a rolling upgrade, in which the leader is upgraded last.
func explainOldLeader(err error) error {
	return explainUnknown(err, "the leader runs a release before 0.3.0, which cannot verify replicas: finish the upgrade first")
}
