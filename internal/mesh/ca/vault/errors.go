package vault

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// product starts the text of every error, so that an operator knows where to look.
const product = "Vault"

// Every error of a Client matches one of these. None contains a credential.
var (
	// ErrUnavailable means that Vault is unreachable, sealed or overloaded, or that its response was unusable.
	ErrUnavailable = errors.New(product + " is unavailable")
	// ErrRefused means that the credentials, the policy or the request must change.
	ErrRefused = errors.New(product + " refused the request")
	// ErrGone means that Vault responded, and does not have the issuer or its key.
	ErrGone = errors.New(product + " does not have the issuer")
)

// maxErrorText limits how much of Vault's error text is passed on.
const maxErrorText = 512

// A responseError is an error response that came from Vault itself, and not from a proxy in front of it.
type responseError struct {
	request string
	status  int
	text    string // empty if Vault reports that a list or an object does not exist
}

func (e *responseError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%v: %s: status %d: %s", e.Unwrap(), e.request, e.status, e.text), ": ")
}

func (e *responseError) Unwrap() error {
	// Vault responds with 412 while a standby catches up.
	if e.status >= 500 || e.status == http.StatusTooManyRequests || e.status == http.StatusPreconditionFailed {
		return ErrUnavailable
	}
	return ErrRefused
}

// hasStatus reports whether Vault itself responded with status.
func hasStatus(err error, status int) bool {
	response, ok := errors.AsType[*responseError](err)
	return ok && response.status == status
}

// errorFromResponse describes a failed request. It quotes only Vault's own error list, without the request's secrets.
func errorFromResponse(r request, status int, body []byte) error {
	if status >= 300 && status < 400 {
		return fmt.Errorf("%w: %s: status %d: only one redirect is followed; use the active node's address or enable request forwarding", ErrUnavailable, r, status)
	}
	var decoded struct{ Errors []string }
	if json.Unmarshal(body, &decoded) != nil || decoded.Errors == nil {
		return fmt.Errorf("%w: %s: status %d, and the response is not from Vault", ErrUnavailable, r, status)
	}
	text := strings.Join(decoded.Errors, "; ")
	for _, secret := range r.secrets {
		text = strings.ReplaceAll(text, secret, hidden)
	}
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxErrorText {
		text = strings.ToValidUTF8(text[:maxErrorText], "") + "..."
	}
	return &responseError{request: r.String(), status: status, text: text}
}
