package controller

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"lictor/internal/apiclient"
)

// tokenInterval is how often tokens are checked again, which replaces those that a deletion or a snapshot restore has removed.
const tokenInterval = time.Minute

// issuedSuffix follows a token's name in the key of the root Secret that records the accessor ID of the last created token.
const issuedSuffix = "-accessor-id"

var errRevoked = errors.New("the token was deleted")

const aclDescription = "Managed by the Helm chart"

type policy struct {
	ID                 string `json:",omitempty"`
	Name               string
	Description, Rules string `json:",omitempty"`
}

type token struct {
	AccessorID, SecretID, Description string
	Policies                          []policy
}

// ensureTokens records that the management token exists, and creates a policy and a token for each of the configured Policies.
func (c *controller) ensureTokens(ctx context.Context, p *pass) error {
	if len(c.Policies) == 0 || (p.bootstrapped && time.Since(c.tokensSynced) < tokenInterval) {
		return nil
	}
	i := slices.IndexFunc(p.servers, func(s server) bool { return s.voting })
	if i < 0 {
		return errors.New("no server is ready to create ACL tokens")
	}
	api, err := c.connect(p.servers[i], string(p.credentials[managementKey]))
	if err != nil {
		return err
	}
	if err := verifyManagementToken(ctx, api); err != nil {
		return err
	}
	err = c.markClaims(ctx, p.claims, bootstrapAnnotation, "true")
	p.bootstrapped = p.bootstrapped || (err == nil && len(p.claims) > 0)
	for _, name := range slices.Sorted(maps.Keys(c.Policies)) {
		err = errors.Join(err, c.ensureComponentToken(ctx, api, name, p))
	}
	if err == nil {
		c.tokensSynced = time.Now()
	}
	return err
}

func verifyManagementToken(ctx context.Context, api *apiclient.Client) error {
	err := api.Get(ctx, "/v1/acl/token/self", nil, nil)
	if isForbidden(err) {
		return fmt.Errorf("the servers reject the %s: store a valid one, or remove the annotation %s from all volume claims to have it created: %w",
			managementKey, bootstrapAnnotation, err)
	}
	return err
}

func isForbidden(err error) bool {
	var status *apiclient.Status
	return errors.As(err, &status) && status.Code == http.StatusForbidden
}

// ensureComponentToken never creates the same token twice, because a deletion cannot be told from a snapshot restore.
// It replaces a missing token's secret instead.
func (c *controller) ensureComponentToken(ctx context.Context, api *apiclient.Client, name string, p *pass) error {
	fullName := c.StatefulSet + "-" + name
	id, err := ensurePolicy(ctx, api, policy{Name: fullName, Description: aclDescription, Rules: string(c.Policies[name])})
	if err != nil {
		return fmt.Errorf("write ACL policy %s with the %s: %w", fullName, managementKey, err)
	}
	for {
		// A new secret gives a new token. The old one stays valid, because agents use it until they restart.
		secret := p.credentials[name+"-token"]
		accessor := sha256.Sum256(append([]byte("accessor "), secret...))
		want := token{AccessorID: formatUUID(accessor[:]), SecretID: string(secret), Description: aclDescription + ": " + fullName}
		issued := string(p.credentials[name+issuedSuffix]) == want.AccessorID
		err := ensureToken(ctx, api, want, policy{ID: id, Name: fullName}, issued)
		switch {
		case errors.Is(err, errRevoked):
			c.log.Warn("ACL token no longer exists, issuing a new one", "token", fullName, "accessor_id", want.AccessorID)
			if err := c.storeCredential(ctx, p, name+"-token", formatUUID(randomBytes(16))); err != nil {
				return err
			}
		case err != nil:
			return fmt.Errorf("write ACL token %s: %w", fullName, err)
		case issued:
			return nil
		default:
			return c.storeCredential(ctx, p, name+issuedSuffix, want.AccessorID)
		}
	}
}

// storeCredential sets one key of the root Secret.
func (c *controller) storeCredential(ctx context.Context, p *pass, key, value string) error {
	data, err := c.updateSecret(ctx, c.Credentials, func(data secretData) error {
		if !maps.EqualFunc(data, p.credentials, bytes.Equal) {
			return errors.New("it was changed concurrently")
		}
		data[key] = []byte(value)
		c.fillTokens(data)
		return nil
	})
	if err == nil {
		p.credentials = data
	}
	return err
}

// ensurePolicy returns the policy's ID.
func ensurePolicy(ctx context.Context, api *apiclient.Client, want policy) (string, error) {
	var have policy
	err := api.Get(ctx, "/v1/acl/policy/name/"+want.Name, nil, &have)
	if apiclient.NotFound(err) {
		if err := api.Put(ctx, "/v1/acl/policy", nil, want); err != nil {
			return "", err
		}
		err = api.Get(ctx, "/v1/acl/policy/name/"+want.Name, nil, &have)
	}
	switch {
	case err != nil || have.Rules == want.Rules:
		return have.ID, err
	case have.Description != aclDescription:
		return "", errors.New("a policy with this name exists and does not belong to the chart")
	}
	want.ID = have.ID
	return have.ID, api.Put(ctx, "/v1/acl/policy/"+have.ID, nil, want)
}

// ensureToken links the token to the policy. It keeps other policies that an operator has linked.
// It returns errRevoked for a missing token that was issued before.
func ensureToken(ctx context.Context, api *apiclient.Client, want token, link policy, issued bool) error {
	path := "/v1/acl/token/" + want.AccessorID
	var have token
	err := api.Get(ctx, path, nil, &have)
	missing := isForbidden(err) // or the management token has just been deleted
	if err != nil && !missing {
		return err
	}
	want.Policies = have.Policies
	linked := slices.ContainsFunc(have.Policies, func(p policy) bool { return p.ID == link.ID })
	if !linked {
		want.Policies = append(want.Policies, link)
	}
	switch {
	case missing && issued:
		return cmp.Or(verifyManagementToken(ctx, api), errRevoked)
	case missing:
		return api.Put(ctx, "/v1/acl/token", nil, want)
	case linked:
		return nil
	default:
		return api.Put(ctx, path, nil, want)
	}
}
