package preflight

// These notes are steps of both an upgrade and a migration. So are those of restrictions.go and largedeletes.go.

func sidecarAliasNote() Note {
	return Note{ID: "sidecar-alias", Area: health, When: BeforeAndAfter, Risk: Outage, applies: sidecarsLackAlias,
		Text: "If a `sidecar_service` has checks of its own, it now also leaves the mesh while its service is critical. " +
			"First repair or remove a service check that fails although the mesh reaches the service. " +
			"Afterwards, register the service again unless a file defines it, because only then does its sidecar get the alias check."}
}

func sharedIDsNote() Note {
	return Note{ID: "shared-ids", Area: health, When: Before, Risk: Outage, applies: sharesIDs,
		Text: "If several instances on an agent share a TTL check ID, or a service on a server has the ID `consul`, give each its own ID. " +
			"A server now refuses `consul` in the API, and renames it in a file. Instances that share a check ID now all fail when its heartbeats end."}
}

// intentionDefaultNote has no predicate, because only Lictor's servers compare their settings.
func intentionDefaultNote() Note {
	return Note{ID: "server-intention-default", Area: mesh, When: Before, Risk: Outage,
		Text: "If one server has `default_intention_policy = \"deny\"` and another omits that key, both now deny calls without an intention. " +
			"Give each call an intention, and restart the servers with the same value."}
}

func hiddenSecretsNote() Note {
	return Note{ID: "hidden-secrets", Area: acls, When: BeforeAndAfter, Risk: Exposure, applies: ifACLs,
		Text: "If an `inline-certificate`, a configured check or an agent's flag such as `-encrypt` has a secret, a read-only token could read it. " +
			"It is now hidden. First give `mesh:write` to a program that needs such a certificate's private key, such as Terraform. " +
			"Afterwards, replace each secret that an untrusted token could read."}
}

func serviceIdentitiesNote() Note {
	return Note{ID: "service-identities", Area: acls, When: Before, Risk: Outage, applies: ifACLsInSeveralDatacenters,
		Text: "If a script adds a datacenter to a service identity with `acl role update` or `acl token update`, make it list all of them, " +
			"as in `web:dc1,dc2`. The list now replaces that service's datacenters, also with `-append-service-identity`."}
}

func ignoredConditionsNote() Note {
	return Note{ID: "ignored-conditions", Area: programs, When: Before, Risk: WrongResult,
		Text: "If a program sends a condition that had no effect, remove it unless it is meant, because it now applies or is refused. " +
			"That concerns `?filter` on keys and on lists such as tokens and sessions, `?dc` on `/v1/catalog/register` and `deregister`, " +
			"an empty `?cas=` for a config entry, and `-modify-index` without `-cas` in `kv put` and `config write`."}
}

func repeatedKeysNote() Note {
	return Note{ID: "repeated-keys", Area: programs, When: Before, Risk: Refusal,
		Text: "If a request body, or a file for a command such as `config write` or `apply`, has a second object or gives a key two values, it is now refused. " +
			"Send each key once and in one spelling, and give each object its own request or file. Agent configurations and registrations may still repeat a key."}
}

func cliAddressNote() Note {
	return Note{ID: "cli-address", Area: programs, When: Before, Risk: Refusal,
		Text: "If the CLI or `lictor-k8s` is redirected, or uses plaintext on port 443, 8443, 8501 or 8503, give it the final address with its scheme, " +
			"also in `-grpc-addr`. Without a scheme, those ports can now [mean TLS](docs/reference/cli.md#client-flags). " +
			"A request with a token no longer follows a redirect to another host, or from HTTPS to HTTP."}
}

func browserHeadersNote() Note {
	return Note{ID: "browser-headers", Area: programs, When: Before, Risk: Refusal,
		Text: "If a program sends `Accept-Language` over plain HTTP to a name such as `consul.example.com`, add that name to `http_config.allowed_hosts`. " +
			"With `Connection: keep-alive`, it now counts as a [browser](docs/operations/security.md#browsers), and gets 403 for an unknown name."}
}

func voterTurnsNote() Note {
	return Note{ID: "voter-turns", Area: programs, When: Before, Risk: Refusal, applies: ifSeveralServers,
		Text: "If a script runs `leave` or `restart` on servers, a voter now [waits for its turn](docs/operations/upgrade.md#servers-take-turns), " +
			"and refuses with 409 while the cluster cannot spare it. Make the script stop or try again, or add `-force`."}
}
