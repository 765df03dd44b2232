package awsiam

import (
	"errors"
	"fmt"
	"strings"
)

// A principal is a role or a user.
type principal struct {
	partition string // of AWS: aws, aws-cn, ...
	account   string
	kind      string // role or user
	name      string
	id        string
}

// arn is the name that a principal has without details: its path is left out.
func (p *principal) arn() string {
	return "arn:" + p.partition + ":iam::" + p.account + ":" + p.kind + "/" + p.name
}

// parseARN reads the name of a role, a user, or a session of a role. The path is in none of the fields.
func parseARN(arn string) (*principal, error) {
	unknown := fmt.Errorf("%q is not a role or user ARN", arn)
	parts := strings.Split(arn, ":")
	if len(parts) != 6 || parts[0] != "arn" || parts[1] == "" || parts[3] != "" || parts[4] == "" {
		return nil, unknown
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
		return nil, unknown
	}
	return p, nil
}

// checkBound tells what is wrong with the name of who may come.
func checkBound(arn string, details bool) error {
	parts := strings.Split(arn, ":")
	start, open := strings.CutSuffix(arn, "*")
	switch {
	case len(parts) != 6 || parts[0] != "arn" || parts[2] != "iam":
		return errors.New("must be a role or user ARN, such as arn:aws:iam::123456789012:role/web")
	case strings.Contains(start, "*"):
		return errors.New("may contain only one *, at the end")
	case open && !details:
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
