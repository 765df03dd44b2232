package controller

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Keys of a consumer's Secret.
const (
	tokenKey      = "token"
	gossipFileKey = "gossip.json"
	tokensFileKey = "tokens.json"
	// restartKey is written together with a changed tokensFileKey, and removed once the restart has been requested.
	restartKey = "restart-pending"
)

// restartAnnotation is set in a pod template to make all of its pods outdated.
const restartAnnotation = "lictor/credentials-changed"

// A consumer is a component with its own Secret, because a node can read every key of a Secret that one of its pods mounts.
type consumer struct {
	Name     string // of its entry in Policies
	Secret   string
	Workload string // for agents, which read their tokens only at startup, a path such as "daemonsets/NAME"
}

// publishCredentials writes each consumer's Secret, and restarts agents whose tokens have changed.
func (c *controller) publishCredentials(ctx context.Context, p *pass) error {
	if p.credentials == nil {
		return nil
	}
	var errs []error
	for _, user := range c.Consumers {
		errs = append(errs, c.publish(ctx, user, p))
	}
	err := errors.Join(errs...)
	p.mountable = p.mountable && err == nil
	return err
}

func (c *controller) publish(ctx context.Context, user consumer, p *pass) error {
	data, err := c.updateSecret(ctx, user.Secret, func(data secretData) error { return user.fill(data, p.credentials, p.bootstrapped) })
	if err != nil || len(data[restartKey]) == 0 {
		return err
	}
	patch := map[string]any{"spec": map[string]any{"template": annotationPatch(restartAnnotation, string(data[restartKey]))}}
	if err := c.kube.call(ctx, http.MethodPatch, user.Workload, patch, nil); err != nil {
		return err
	}
	_, err = c.updateSecret(ctx, user.Secret, func(data secretData) error {
		delete(data, restartKey)
		return nil
	})
	// The error also keeps the rest of this pass from acting on the previous revision.
	return errors.Join(fmt.Errorf("restarting %s, whose tokens have changed", user.Workload), err)
}

func (user consumer) fill(data, credentials secretData, bootstrapped bool) (err error) {
	if user.Workload == "" {
		data[tokenKey] = credentials[user.Name+"-token"]
		return nil
	}
	tokens := agentTokens(user.Name, credentials)
	acl := map[string]any{"tokens": tokens}
	if user.Name == "server" && bootstrapped {
		// Every new leader would recreate a deleted initial_management token. Without that token, anyone could bootstrap
		// servers that have lost their data.
		delete(tokens, "initial_management")
		acl["disable_initial_bootstrap"] = true
	}
	file, err := json.Marshal(map[string]any{"acl": acl})
	if err != nil {
		return err
	}
	if old := data[tokensFileKey]; len(old) > 0 && !bytes.Equal(old, file) {
		data[restartKey] = time.Now().UTC().AppendFormat(nil, time.RFC3339Nano)
	}
	data[tokensFileKey] = file
	// A new gossip key needs no restart: running agents get it through the keyring.
	data[gossipFileKey], err = json.Marshal(map[string]string{"encrypt": string(credentials[gossipKey])})
	return err
}

// agentTokens returns acl.tokens for the role "server" or "client".
func agentTokens(role string, credentials secretData) map[string]string {
	tokens := map[string]string{"agent": string(credentials[role+"-token"]), "dns": string(credentials["dns-token"])}
	if role == "server" {
		tokens["agent_recovery"], tokens["initial_management"] = string(credentials[recoveryKey]), string(credentials[managementKey])
	}
	return tokens
}

// publishCA copies the servers' CA certificate to a Secret that has no private key.
func (c *controller) publishCA(ctx context.Context, _ *pass) error {
	if c.PublicCASecret == "" || c.ca == nil {
		return nil
	}
	_, err := c.updateSecret(ctx, c.PublicCASecret, func(data secretData) error {
		data[caCertKey] = c.ca
		return nil
	})
	return err
}

func annotationPatch(key, value string) map[string]any {
	return map[string]any{"metadata": map[string]any{"annotations": map[string]string{key: value}}}
}
