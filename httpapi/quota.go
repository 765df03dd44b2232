package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"lictor/internal/quota"
	"lictor/internal/quota/manager"
)

func quotaName(r *http.Request) string {
	return strings.TrimPrefix(strings.TrimPrefix(r.URL.Path, "/v1/operator/quota"), "/")
}

// quotaGet handles GET /v1/operator/quota/NAME, and lists all quotas if there is no name.
func (h operatorHandler) quotaGet(_ http.ResponseWriter, r *http.Request) (any, error) {
	list, err := call(h.Server, r, manager.ListMethod, &struct{}{})
	if err != nil {
		return nil, err
	}
	name := quotaName(r)
	if name == "" {
		return append([]quota.Status{}, list.Quotas...), nil
	}
	for _, s := range list.Quotas {
		if s.Name == name {
			return s, nil
		}
	}
	return nil, &statusError{http.StatusNotFound, fmt.Sprintf("Quota %q not found", name)}
}

// quotaSet handles PUT /v1/operator/quota/NAME. It ignores the fields that a read adds, so that a response can be edited and sent back.
func (h operatorHandler) quotaSet(_ http.ResponseWriter, r *http.Request) (any, error) {
	var body quota.Status
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Name != "" && body.Name != quotaName(r) {
		return nil, badRequest("Name in the body does not match the URL")
	}
	body.Name = quotaName(r)
	return call(h.Server, r, manager.SetMethod, &manager.Set{Quota: body.Quota})
}

// quotaDelete handles DELETE /v1/operator/quota/NAME.
func (h operatorHandler) quotaDelete(_ http.ResponseWriter, r *http.Request) (any, error) {
	if quotaName(r) == "" {
		return nil, badRequest("Missing quota name")
	}
	return call(h.Server, r, manager.DeleteMethod, &manager.Delete{Name: quotaName(r)})
}
