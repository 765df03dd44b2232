package agent

import (
	"context"

	"lictor/httpapi"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// checkRegistrationTokens implements httpapi.Config.CheckTokens. Anti-entropy uses a token only when its registration changes, and
// checking all tokens periodically would load the servers, so this runs only on request.
func (a *Agent) checkRegistrationTokens(ctx context.Context, caller acl.Authorizer, service string) []httpapi.TokenFault {
	faults := []httpapi.TokenFault{}
	for _, t := range a.local.RegistrationTokens(service) {
		if !caller.Allow(acl.Service, t.Service, acl.Read) { // a sidecar has a name of its own
			continue
		}
		az, err := a.acls.Resolve(ctx, t.Secret)
		if err == nil {
			err = acl.Require(az, acl.Service, t.Service, acl.Write)
		}
		if rpc.CodeOf(err) == rpc.PermissionDenied {
			faults = append(faults, httpapi.TokenFault{ServiceID: t.ServiceID, CheckID: t.CheckID, Error: err.Error()})
		} else if err != nil { // each further token would wait for the servers too
			break
		}
	}
	return faults
}
