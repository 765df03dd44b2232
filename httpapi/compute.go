package httpapi

import (
	"net/http"

	"lictor/internal/foundation/fairqueue"
)

// compute runs fn in the fair queue, on the turns of the request's caller. A handler uses it to filter, sort or convert rows that it
// has already read, which are therefore no newer than its token check. fn must obey the rules of fairqueue.Queue.Do.
func compute[R any](s *Server, r *http.Request, fn func(*fairqueue.Work) (R, error)) (result R, err error) {
	caller := fairqueue.Caller{Token: requestToken(r), Source: clientSource(r)}
	err = s.Views.Queue.Do(r.Context(), caller, func(w *fairqueue.Work) (err error) {
		result, err = fn(w)
		return err
	})
	return result, err
}
