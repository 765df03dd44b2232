// Package awsiam knows who somebody is at AWS. Who wants to prove that signs a question to AWS, "who am I?", and gives it to
// somebody else, who sends it on and is told. The package makes such proofs, checks what of them may be sent where, and reads the
// answers. It knows nothing of tokens or rights.
package awsiam

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/textproto"
	"slices"
	"strings"
)

// A Config says whom a Checker lets in, and how AWS is asked.
type Config struct {
	BoundIAMPrincipalARNs  []string // who may come; with details their last character may be a *, for whatever follows
	EnableIAMEntityDetails bool     // ask for path and tags, too, which the proof must have a signed request for
	IAMEntityTags          []string // names of the tags to tell
	ServerIDHeaderValue    string   // what must be signed in the header X-Consul-IAM-ServerID; "" is anything, or nothing
	MaxRetries             int      // of a request, after failures that may pass
	IAMEndpoint            string   // URLs; "" are AWS's own
	STSEndpoint            string
	AllowedSTSHeaderValues []string // names of headers that may be signed, besides those of AWS's libraries
}

// An Identity is who has signed a proof.
type Identity struct {
	Name    string // of the role or user
	ID      string // which no other has had or will have
	Account string
	Path    string            // with details only, such as "/" or "/teams/web/"
	Tags    map[string]string // those of IAMEntityTags; "" where there is none
}

// A Checker tells whose a proof is. It may be used by several goroutines.
type Checker struct {
	config   Config
	allowed  []string // canonical names of headers
	sts, iam endpoint
	client   *client
}

// New makes a Checker. It connects to nothing. Its errors name the field that cannot be used.
func New(c Config) (*Checker, error) {
	k := &Checker{config: c, allowed: slices.Clone(allowedHeaders), client: newClient(c.MaxRetries)}
	if len(c.BoundIAMPrincipalARNs) == 0 {
		return nil, errors.New("BoundIAMPrincipalARNs must list at least one role or user")
	}
	for i, bound := range c.BoundIAMPrincipalARNs {
		if err := checkBound(bound, c.EnableIAMEntityDetails); err != nil {
			return nil, fmt.Errorf("BoundIAMPrincipalARNs[%d]: %w", i, err)
		}
	}
	if len(c.IAMEntityTags) > 0 && !c.EnableIAMEntityDetails {
		return nil, errors.New("IAMEntityTags needs EnableIAMEntityDetails")
	}
	if c.MaxRetries < 0 {
		return nil, errors.New("MaxRetries must be 0 or more")
	}
	for _, name := range c.AllowedSTSHeaderValues {
		k.allowed = append(k.allowed, textproto.CanonicalMIMEHeaderKey(name))
	}
	var err error
	if k.sts, err = newEndpoint("sts", c.STSEndpoint); err != nil {
		return nil, fmt.Errorf("STSEndpoint %w", err)
	}
	if k.iam, err = newEndpoint("iam", c.IAMEndpoint); err != nil {
		return nil, fmt.Errorf("IAMEndpoint %w", err)
	}
	return k, nil
}

// Check tells whose a proof is, if it is of somebody who may come. It waits for AWS until ctx ends. Its errors tell nothing of the
// proof's signatures.
func (k *Checker) Check(ctx context.Context, bearer string) (*Identity, error) {
	asked, err := parseProof(bearer)
	if err != nil {
		return nil, err
	}
	if err := k.check(asked, k.sts, "GetCallerIdentity"); err != nil {
		return nil, fmt.Errorf("invalid STS request: %w", err)
	}
	caller, err := k.client.caller(ctx, k.sts, asked)
	if err != nil {
		return nil, err
	}
	who := &Identity{Name: caller.name, ID: caller.id, Account: caller.account}
	if !k.config.EnableIAMEntityDetails {
		return who, k.admit(caller.arn())
	}
	about, err := asked.embedded()
	if err != nil {
		return nil, err
	}
	if err := k.check(about, k.iam, "GetRole", "GetUser"); err != nil {
		return nil, fmt.Errorf("invalid IAM request: %w", err)
	}
	details, err := k.client.details(ctx, k.iam, about)
	if err != nil {
		return nil, err
	}
	// Anybody may ask for anybody's details: what the caller is has been told by STS.
	if details.id != caller.id || details.account != caller.account || details.partition != caller.partition {
		return nil, errors.New("the IAM request names a principal other than the signer")
	}
	who.Path, who.Tags = details.path, map[string]string{}
	for _, name := range k.config.IAMEntityTags {
		who.Tags[name] = details.tags[name]
	}
	return who, k.admit(details.arn)
}

// admit refuses who is not bound.
func (k *Checker) admit(arn string) error {
	for _, bound := range k.config.BoundIAMPrincipalARNs {
		start, open := strings.CutSuffix(bound, "*")
		if bound == arn || open && strings.HasPrefix(arn, start) {
			return nil
		}
	}
	return fmt.Errorf("%s is not listed in BoundIAMPrincipalARNs", arn)
}

// serverIDHeader says for which servers a proof is.
const serverIDHeader = "X-Consul-Iam-Serverid"

// check tells why a request may not be sent on: it must ask for one of some actions, and for nothing else.
func (k *Checker) check(r *request, to endpoint, actions ...string) error {
	if r.method != http.MethodPost {
		return errors.New("method must be POST")
	}
	if _, err := to.route(r.address); err != nil {
		return err
	}
	if err := r.keepSigned(to.service, k.allowed); err != nil {
		return err
	}
	if want := k.config.ServerIDHeaderValue; want != "" && r.header.Get(serverIDHeader) != want {
		return errors.New("not signed for this server: X-Consul-IAM-ServerID is missing or does not match ServerIDHeaderValue")
	}
	return r.checkForm(actions)
}
