package acl

import (
	"context"
	"flag"
	"net/http"
	"strings"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
)

// NewExplain implements "lictor acl explain".
func NewExplain(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	a := aclFlags(c, fs)
	var q aclstore.ExplainRequest
	fs.StringVar(&q.AccessorID, "accessor-id", "", "Accessor `ID` or unique ID prefix of the token to check. Default: the request token.")
	return func(ctx context.Context, args []string) error {
		if len(args) != 2 && len(args) != 3 {
			return cli.Failf("Expected RESOURCE and ACCESS arguments, followed by NAME for most resources")
		}
		q.Resource, q.Access, q.Name = args[0], args[1], strings.Join(args[2:], "")
		err := a.connect(nil)
		if err != nil {
			return err
		}
		if q.AccessorID != "" {
			if q.AccessorID, err = tokenResource.resolve(ctx, a.client, objectRef{id: q.AccessorID}); err != nil {
				return err
			}
		}
		var e aclstore.Explanation
		if err := cli.Send(ctx, a.client, http.MethodPost, "/v1/acl/explain", &q, &e); err != nil {
			return cli.Failf("Error explaining the ACL decision: %w", err)
		}
		return a.print(&e, func(s *formatter) { s.explanation(&q, &e) })
	}
}

func (s *formatter) explanation(q *aclstore.ExplainRequest, e *aclstore.Explanation) {
	verdict := "denied"
	if e.Allowed {
		verdict = "allowed"
	}
	s.line("%s:%s %q is %s for the token with accessor %s.", q.Resource, q.Access, q.Name, verdict, e.AccessorID)
	switch {
	case e.Policy != "":
		s.line("Decided by rule %s of policy %q.", e.Deciding, e.Policy)
	case e.Deciding != "":
		s.line("Decided by the setting %s: key listings include only readable keys.", e.Deciding)
	default:
		s.line("No rule matches, so the default policy applies: %s.", e.Default)
	}
	for _, o := range e.Others {
		s.line("  overridden: %s of policy %q", o.Rule, o.Policy)
	}
	switch {
	case e.Needed != "":
		s.line("A policy that would allow it:")
		s.block(e.Needed)
	case !e.Allowed:
		s.line("Adding a policy cannot allow it, because deny takes precedence. Change that rule or remove the policy from the token.")
	}
}
