package awsiam

import (
	"errors"
	"fmt"
	"strings"
)

// A principal is a role or a user.
type principal struct {
	partition string // aws, aws-cn, ...
	account   string
	kind      string // role or user
	name      string
	id        string
}

// arn returns the principal's ARN without its path.
func (p *principal) arn() string {
	return "arn:" + p.partition + ":iam::" + p.account + ":" + p.kind + "/" + p.name
}

// parseARN parses the ARN of a role, user or assumed-role session. It discards the path.
func parseARN(arn string) (*principal, error) {
	errInvalid := fmt.Errorf("%q is not a role or user ARN", arn)
	parts := strings.Split(arn, ":")
	if len(parts) != 6 || parts[0] != "arn" || parts[1] == "" || parts[3] != "" || parts[4] == "" {
		return nil, errInvalid
	}
	p := &principal{partition: parts[1], account: parts[4]}
	path := strings.Split(parts[5], "/")
	last := len(path) - 1
	switch service := parts[2]; {
	case service == "sts" && path[0] == "assumed-role" && last == 2 && path[2] != "":
		p.kind, p.name = "role", path[1]
	case service == "iam" && (path[0] == "role" || path[0] == "user") && last > 0:
		p.kind, p.name = path[0], path[last]
	}
	if p.name == "" {
		return nil, errInvalid
	}
	return p, nil
}

// validateBoundARN validates an entry of BoundIAMPrincipalARNs. details is EnableIAMEntityDetails.
func validateBoundARN(arn string, details bool) error {
	parts := strings.Split(arn, ":")
	prefix, wildcard := strings.CutSuffix(arn, "*")
	switch {
	case len(parts) != 6 || parts[0] != "arn" || parts[2] != "iam":
		return errors.New("must be a role or user ARN, such as arn:aws:iam::123456789012:role/web")
	case strings.Contains(prefix, "*"):
		return errors.New("may contain only one *, at the end")
	case wildcard && !details:
		return errors.New("may end in * only with EnableIAMEntityDetails")
	case details:
		return nil
	}
	p, err := parseARN(arn)
	if err == nil && p.arn() != arn {
		return fmt.Errorf("may have a path only with EnableIAMEntityDetails: without it, use %s", p.arn())
	}
	return err
}
