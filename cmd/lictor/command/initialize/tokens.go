package initialize

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/google/uuid"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/reason"
)

// policyRules returns the rules of a standard token that has a policy of its own, or "".
func policyRules(token string) string {
	switch token {
	case metricsToken:
		return `agent_prefix "" { policy = "read" }` + "\n"
	case uiToken:
		return `service_prefix "" { policy = "read" intentions = "read" }
node_prefix "" { policy = "read" }
session_prefix "" { policy = "read" }
operator = "read"
`
	case replicationToken:
		return `acl = "write"
operator = "write"
service_prefix "" { policy = "read" intentions = "read" }
`
	}
	return ""
}

// tokensCommand is one run of "lictor init tokens".
type tokensCommand struct {
	connectionFlags
	recreate cli.List
	cluster  *cluster
	api      *apiclient.Client
	force    *bool
	listed   []apiclient.ListedToken
	existing map[string]bool // accessor IDs of the tokens in the cluster
}

// NewTokens implements "lictor init tokens".
func NewTokens(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var d dirFlags
	var t tokensCommand
	d.declareWithPrimary(fs)
	t.declare(fs, c)
	t.force = forceFlag(fs)
	fs.Var(&t.recreate, "recreate", "Replace the deleted token with this `name` by one with a new secret: dns, metrics, ui, replication or an agent's name. "+
		"May be repeated.")
	return func(ctx context.Context, args []string) (err error) {
		var held locks
		defer held.release()
		if t.cluster, err = held.load(ctx, c, d, args); err != nil {
			return err
		}
		for _, name := range t.recreate {
			if !slices.Contains(t.cluster.tokenNames(), name) {
				return cli.Failf("-recreate is %q, but the tokens are: %s", name, strings.Join(t.cluster.tokenNames(), ", "))
			}
		}
		if err := t.open(ctx); err != nil {
			return err
		}
		return t.run(ctx)
	}
}

// open connects to the primary datacenter, bootstraps ACLs if that is still possible, and lists the tokens.
func (t *tokensCommand) open(ctx context.Context) error {
	primary, err := t.cluster.primary()
	if err != nil {
		return err
	}
	secret, err := t.token(primary)
	if err != nil {
		return err
	}
	if t.api, err = t.connect(ctx, primary, cmp.Or(secret, uuid.NewString())); err != nil { // only an unknown token reveals a missing bootstrap
		return err
	}
	err = t.list(ctx)
	if reason.Is(err, reason.NotBootstrapped) {
		if primary != t.cluster {
			return cli.Failf("ACLs are not bootstrapped. First run lictor init tokens -dir=%s", cli.ShellQuote(primary.dir))
		}
		if err := t.bootstrap(ctx); err != nil {
			return err
		}
		err = t.list(ctx)
	}
	if err == nil || apiclient.IsServerError(err) {
		return err
	}
	return cli.Failf("Error listing tokens: %w\nIf ACLs were bootstrapped in another way, give a management token with -token-file. "+
		"After restoring another cluster's snapshot, that is the other cluster's token. If you did neither, somebody else controls this cluster.", err)
}

// list reads the tokens. It waits out an election.
func (t *tokensCommand) list(ctx context.Context) (err error) {
	transient := poll(ctx, t.wait, func() error {
		t.listed, err = t.api.Tokens(ctx, url.Values{"consistent": {""}})
		if apiclient.IsServerError(err) {
			return fmt.Errorf("Error listing tokens: %w", err)
		}
		return nil
	})
	t.existing = map[string]bool{}
	for _, token := range t.listed {
		t.existing[token.AccessorID] = true
	}
	return cmp.Or(transient, err)
}

// bootstrap saves the management token before it creates it. A rebuilt cluster gets the same secret as its predecessor,
// so that the token still works after a snapshot restore.
func (t *tokensCommand) bootstrap(ctx context.Context) error {
	file := t.cluster.path(managementFile)
	if !exists(file) {
		w := &writer{cluster: t.cluster}
		if w.file(file, []byte(uuid.NewString()+"\n"), certfile.SecretMode); w.err != nil {
			return w.err
		}
	}
	t.tokenFile = file
	secret, err := t.token(t.cluster)
	if err != nil || uuid.Validate(secret) != nil {
		return cmp.Or(err, cli.Failf("%s does not contain a token", file))
	}
	records, err := t.cluster.readTokens()
	if err != nil {
		return err
	}
	if err := t.api.Put(ctx, "/v1/acl/bootstrap", nil, map[string]string{"BootstrapSecret": secret}); err != nil {
		return cli.Failf("Error bootstrapping ACLs: %w", err)
	}
	t.console.Printf("==> Bootstrapped ACLs. The management token is in %s\n", file)
	for _, r := range records {
		r.Created = false // in an earlier cluster
	}
	if err := t.cluster.saveTokens(records); err != nil {
		return err
	}
	t.api, err = t.connect(ctx, t.cluster, secret)
	return err
}

// run brings the cluster's tokens in line with the records.
func (t *tokensCommand) run(ctx context.Context) error {
	records, err := t.updateFiles()
	if err != nil {
		return err
	}
	if err := t.syncSerial(ctx, records); err != nil {
		return cli.Failf("Error recording the token serial: %w. It is safe to run the command again", err)
	}
	var deleted []string
	for _, name := range t.cluster.tokenNames() {
		switch r := records[name]; {
		case t.existing[r.AccessorID]:
		case r.Created:
			deleted = append(deleted, name)
		default:
			if err := t.create(ctx, name, r); err != nil {
				return cli.Failf("Error creating the token %s: %w. It is safe to run the command again", name, err)
			}
			t.console.Printf("==> Created the token %s\n", name)
		}
		records[name].Created = true
		if err := t.cluster.saveTokens(records); err != nil {
			return err
		}
	}
	if err := t.deleteRemoved(ctx, records); err != nil {
		return err
	}
	if len(deleted) > 0 {
		return cli.Failf("These tokens have been deleted from the cluster, or are newer than a restored snapshot: %s\n"+
			"To create them with new secrets, add -recreate=%s", strings.Join(deleted, ", "), strings.Join(deleted, " -recreate="))
	}
	t.console.Printf("==> All tokens exist\n")
	return nil
}

// updateFiles generates missing secrets and those of -recreate, and names the files that the hosts need.
func (t *tokensCommand) updateFiles() (tokenRecords, error) {
	records, err := t.cluster.readTokens()
	if err != nil {
		return nil, err
	}
	if err := t.cluster.checkTokensKnown(records, t.listed); err != nil && !*t.force {
		return nil, refuseOutdated(err)
	}
	for _, name := range t.recreate {
		if r := records[name]; r != nil && t.existing[r.AccessorID] {
			return nil, cli.Failf("The token %s still exists. To replace it, first run lictor acl token delete -accessor-id=%s", name, r.AccessorID)
		}
	}
	changed, err := t.cluster.updateTokens(t.recreate)
	if err != nil {
		return nil, err
	}
	if len(changed) > 0 {
		t.console.Printf("==> These files have new secrets. Copy them to their hosts, and reload the agents there:\n    %s\n", strings.Join(changed, "\n    "))
	}
	return t.cluster.readTokens()
}

func (t *tokensCommand) create(ctx context.Context, name string, r *tokenRecord) error {
	type object = map[string]string
	dc := t.cluster.Datacenter
	token := map[string]any{"AccessorID": r.AccessorID, "SecretID": r.SecretID, "Description": descriptionPrefix + name + " in " + dc}
	switch rules := policyRules(name); {
	case rules != "":
		policy := "lictor-" + name
		policies, err := t.api.Policies(ctx, nil)
		if err == nil && !slices.ContainsFunc(policies, func(p apiclient.ListedPolicy) bool { return p.Name == policy }) {
			err = t.api.Put(ctx, "/v1/acl/policy", nil, object{"Name": policy, "Description": "Created by lictor init tokens", "Rules": rules})
		}
		if err != nil {
			return err
		}
		token["Policies"] = []object{{"Name": policy}}
	case name == dnsToken:
		token["TemplatedPolicies"] = []object{{"TemplateName": "builtin/dns"}}
	default:
		token["NodeIdentities"] = []object{{"NodeName": name, "Datacenter": dc}}
	}
	return t.api.Put(ctx, "/v1/acl/token", nil, token)
}

// deleteRemoved deletes the tokens of the agents that lictor init remove has dropped, and the retired tokens that have come back.
func (t *tokensCommand) deleteRemoved(ctx context.Context, records tokenRecords) error {
	for _, key := range slices.Sorted(maps.Keys(records)) {
		r := records[key]
		if !r.Removed {
			continue
		}
		name, retired := strings.CutSuffix(key, "/"+r.AccessorID)
		subject := "the token of the removed agent " + name
		if retired {
			subject = "an earlier token of " + name + ", which a snapshot had restored"
		}
		if t.existing[r.AccessorID] {
			if err := t.api.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: "/v1/acl/token/" + r.AccessorID}, nil); err != nil {
				return cli.Failf("Error deleting %s: %w", subject, err)
			}
			t.console.Printf("==> Deleted %s\n", subject)
		}
		if !retired {
			records.retire(name)
		}
	}
	return t.cluster.saveTokens(records)
}
