package apidoc

import (
	"net/http"
	"strings"

	"lictor/httpapi/spec"
)

const appendedOverride = "templates append an override, and a refusal would cost the instance"

// lastValueWins lists the operations that accept a key with two values.
var lastValueWins = exemptions{
	"PUT /v1/agent/service/register":  appendedOverride,
	"PUT /v1/agent/check/register":    appendedOverride,
	"PUT /v1/catalog/register":        appendedOverride,
	"PUT /v1/agent/check/update/{id}": "a refused heartbeat would cost the instance",
	"PUT /v1/session/create":          "a refusal would cost the lock",
	"PUT /v1/txn":                     "it holds registrations, and refuses a repeated operation itself",
}

func (o operation) takesJSON() bool {
	body, _ := o.requestBody()
	_, isMedia := body.(spec.Media)
	return body != nil && !isMedia
}

// checkLostValues sends a request's body twice, and once with a repeated key. Each must be refused for that reason.
func (c *contract) checkLostValues(o operation, r request) {
	c.t.Helper()
	if !o.takesJSON() || r.body == "" {
		return
	}
	c.bodiesChecked[o.String()] = true
	refuses := func(body string, reasons ...string) {
		c.t.Helper()
		got := c.send(request{r.method, r.target, body, r.token})
		for _, reason := range reasons {
			if got.status != http.StatusOK && strings.Contains(got.body, reason) {
				return
			}
		}
		c.t.Errorf("%v: want an error with one of %q, got %v", o, reasons, got)
	}
	refuses(r.body+"\n"+r.body, "another object", "more operations")
	if lastValueWins.find(o) != "" {
		return
	}
	repeated := strings.Replace(r.body, "{", `{"Description": "first", "description": "second", `, 1)
	refuses(strings.Replace(repeated, ", }", "}", 1), "second value")
}

// requireAllBodiesChecked fails for each operation that checkLostValues has not seen.
func (c *contract) requireAllBodiesChecked() {
	for _, o := range operations() {
		if o.takesJSON() && !c.bodiesChecked[o.String()] {
			c.t.Errorf("%v: add a request with a body to scenario_test.go", o)
		}
	}
}
