package acl

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"lictor/cmd/lictor/cli"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/apiclient"
)

// resource describes one type of ACL object and implements the operations that all types share.
type resource[T any] struct {
	noun      string            // name in messages
	idNoun    string            // name in ID lookup errors, if different
	path      string            // API path for creating an object; append /ID to address one
	listPath  string            // API path for listing
	builtin   map[string]string // names accepted in place of an ID
	ambiguous string            // error for an ID prefix with several matches
	byName    bool              // objects have no ID and are addressed by name
	print     func(*command, *T) error
}

var (
	policyResource = resource[aclstore.Policy]{
		noun: "policy", path: "/v1/acl/policy", listPath: "/v1/acl/policies", ambiguous: "Policy ID is not unique",
		builtin: map[string]string{
			"global-management":        "00000000-0000-0000-0000-000000000001",
			"builtin/global-read-only": "00000000-0000-0000-0000-000000000002",
		},
		print: (*command).printPolicy,
	}
	roleResource = resource[aclstore.Role]{
		noun: "role", path: "/v1/acl/role", listPath: "/v1/acl/roles", ambiguous: "Role ID is not unique",
		print: printer(roleToJSON, (*formatter).role),
	}
	tokenResource = resource[aclstore.Token]{
		noun: "token", path: "/v1/acl/token", listPath: "/v1/acl/tokens", ambiguous: "Partial token ID is not unique",
		builtin: map[string]string{"anonymous": aclstore.AnonymousID},
		print:   printer(tokenToJSON, (*formatter).token),
	}
	ruleResource = resource[aclstore.BindingRule]{
		noun: "binding rule", idNoun: "rule", path: "/v1/acl/binding-rule", listPath: "/v1/acl/binding-rules", ambiguous: "Rule ID is not unique",
		print: printer(ruleToJSON, (*formatter).rule),
	}
	methodResource = resource[aclstore.AuthMethod]{
		noun: "auth method", path: "/v1/acl/auth-method", listPath: "/v1/acl/auth-methods", byName: true,
		print: printer(identity[*aclstore.AuthMethod], (*formatter).method),
	}
)

func identity[T any](v T) T { return v }

// printer combines the JSON and text formats of an object.
func printer[T, J any](toJSON func(*T) J, pretty func(*formatter, *T)) func(*command, *T) error {
	return func(a *command, v *T) error { return a.print(toJSON(v), func(s *formatter) { pretty(s, v) }) }
}

func (r resource[T]) title() string { return strings.ToUpper(r.noun[:1]) + r.noun[1:] }

// resolve returns the full ID for an ID, a unique ID prefix or a name.
func (r resource[T]) resolve(ctx context.Context, cl *apiclient.Client, ref objectRef) (string, error) {
	id, err := r.lookup(ctx, cl, ref)
	if err != nil {
		return "", cli.Failf("Error determining %s ID: %w", r.noun, err)
	}
	return id, nil
}

func (r resource[T]) lookup(ctx context.Context, cl *apiclient.Client, ref objectRef) (string, error) {
	const uuidLength = 36
	if id := cmp.Or(r.builtin[ref.id], ref.id); len(id) == uuidLength {
		return id, nil
	}
	var all []struct{ ID, AccessorID, Name string }
	if err := cl.Get(ctx, r.listPath, nil, &all); err != nil {
		return "", err
	}
	var matches []string
	for _, object := range all {
		switch id := cmp.Or(object.AccessorID, object.ID); {
		case ref.id == "" && object.Name == ref.name:
			return id, nil
		case ref.id != "" && strings.HasPrefix(id, ref.id):
			matches = append(matches, id)
		}
	}
	switch {
	case len(matches) == 1:
		return matches[0], nil
	case len(matches) > 1:
		return "", errors.New(r.ambiguous)
	case ref.id != "":
		return "", fmt.Errorf("No such %s ID with prefix: %s", cmp.Or(r.idNoun, r.noun), ref.id)
	}
	return "", fmt.Errorf("No such %s with name: %s", r.noun, ref.name)
}

// resolveAll expands ID prefixes in place.
func (r resource[T]) resolveAll(ctx context.Context, cl *apiclient.Client, ids []string) (err error) {
	for i, id := range ids {
		if ids[i], err = r.resolve(ctx, cl, objectRef{id: id}); err != nil {
			return err
		}
	}
	return nil
}

// put sends a write and prints the stored object. failed is the prefix of the error message.
func (r resource[T]) put(ctx context.Context, a *command, suffix string, body any, failed string) error {
	var stored T
	if err := cli.Send(ctx, a.client, http.MethodPut, r.path+suffix, body, &stored); err != nil {
		return cli.Failf("%s: %w", failed, err)
	}
	return r.print(a, &stored)
}

func (r resource[T]) create(ctx context.Context, a *command, body any) error {
	return r.put(ctx, a, "", body, "Failed to create new "+r.noun)
}

func (r resource[T]) update(ctx context.Context, a *command, id string, body any) error {
	return r.put(ctx, a, "/"+id, body, fmt.Sprintf("Error updating %s %q", r.noun, id))
}

// delete resolves ref and deletes the object.
func (r resource[T]) delete(ctx context.Context, cn *cli.Connection, ref objectRef) error {
	cl, err := cn.Client()
	if err != nil {
		return err
	}
	id := ref.name
	if !r.byName {
		if id, err = r.resolve(ctx, cl, ref); err != nil {
			return err
		}
	}
	if err := cl.Call(ctx, apiclient.Request{Method: http.MethodDelete, Path: r.path + "/" + id}, nil); err != nil {
		return cli.Failf("Error deleting %s %q: %w", r.noun, id, err)
	}
	cn.Console.Printf("%s %q deleted successfully\n", r.title(), id)
	return nil
}

// deleteCommand builds the delete command for objects that have both an ID and a name.
func (r resource[T]) deleteCommand(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var ref objectRef
	ref.flags(fs, r.noun)
	return func(ctx context.Context, args []string) error {
		if err := errors.Join(cli.NoArguments(args), ref.check()); err != nil {
			return err
		}
		return r.delete(ctx, cn, ref)
	}
}

// listCommand builds a list command whose entries have type E. The query function may be nil.
func listCommand[T, E, J any](a *command, r resource[T], query func() url.Values, toJSON func(*E) J, pretty func(*formatter, *E)) cli.RunFunc {
	return func(ctx context.Context, _ []string) error {
		if err := a.connect(nil); err != nil {
			return err
		}
		var q url.Values
		if query != nil {
			q = query()
		}
		var all []*E
		if err := a.client.Get(ctx, r.listPath, q, &all); err != nil {
			return cli.Failf("Failed to retrieve the %s list: %w", r.noun, err)
		}
		return a.print(convertAll(all, toJSON), func(s *formatter) {
			for _, entry := range all {
				pretty(s, entry)
				s.pad = ""
			}
		})
	}
}
