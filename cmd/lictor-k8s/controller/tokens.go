package controller

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"lictor/cmd/lictor/client"
)

// tokenInterval is how often tokens are checked again, which recreates them after a snapshot restore.
const tokenInterval = time.Minute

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

// ensureTokens creates a policy and a token for each of the configured Policies.
func (c *controller) ensureTokens(ctx context.Context, servers []server, credentials secretData) error {
	if len(c.Policies) == 0 || time.Since(c.tokensSynced) < tokenInterval {
		return nil
	}
	i := slices.IndexFunc(servers, func(s server) bool { return s.voting })
	if i < 0 {
		return errors.New("no server is ready to create ACL tokens")
	}
	api, err := c.connect(servers[i], string(credentials[managementKey]))
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Policies)) {
		fullName := c.StatefulSet + "-" + name
		id, err := ensurePolicy(ctx, api, policy{Name: fullName, Description: aclDescription, Rules: string(c.Policies[name])})
		if err != nil {
			return fmt.Errorf("write ACL policy %s with the %s: %w", fullName, managementKey, err)
		}
		// A new secret gives a new token. The old one stays valid, because agents use it until they restart.
		secret := credentials[name+"-token"]
		accessor := sha256.Sum256(append([]byte("accessor "), secret...))
		want := token{AccessorID: formatUUID(accessor[:]), SecretID: string(secret), Description: aclDescription + ": " + fullName}
		if err := ensureToken(ctx, api, want, policy{ID: id, Name: fullName}); err != nil {
			return fmt.Errorf("write ACL token %s: %w", fullName, err)
		}
	}
	c.tokensSynced = time.Now()
	return nil
}

// ensurePolicy returns the policy's ID.
func ensurePolicy(ctx context.Context, api *client.Client, want policy) (string, error) {
	var have policy
	err := api.Get(ctx, "/v1/acl/policy/name/"+want.Name, nil, &have)
	if client.NotFound(err) {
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
func ensureToken(ctx context.Context, api *client.Client, want token, link policy) error {
	path := "/v1/acl/token/" + want.AccessorID
	var have token
	err := api.Get(ctx, path, nil, &have)
	// A missing token is a 403. If the management token is at fault instead, the write reports it.
	var status *client.Status
	missing := errors.As(err, &status) && status.Code == http.StatusForbidden
	if err != nil && !missing {
		return err
	}
	want.Policies = have.Policies
	linked := slices.ContainsFunc(have.Policies, func(p policy) bool { return p.ID == link.ID })
	if !linked {
		want.Policies = append(want.Policies, link)
	}
	switch {
	case missing:
		return api.Put(ctx, "/v1/acl/token", nil, want)
	case linked:
		return nil
	default:
		return api.Put(ctx, path, nil, want)
	}
}
