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
	return report, err
}

// verify compares the servers' states now. A difference is a result, not an error.
func (h operatorHandler) verify(_ http.ResponseWriter, r *http.Request) (any, error) {
	return call(h.Server, r, verify.RunMethod, &struct{}{})
}
