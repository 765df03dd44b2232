package upgrade

func notesOf050() []area {
	return []area{
		{"Configuration files", []note{
			{"validate-files", before, nil,
				"Run the new `lictor validate` on every agent's configuration. Configuration files and config entries are now refused if a missing value, comma " +
					"or bracket could drop a setting."},
			{"malformed-json", before, nil,
				"Check the JSON policies and config entries that your scripts write, for example with `jq`. Text after the last brace is now refused. " +
					"So is a missing or surplus last brace, if a field could be misplaced or cut off."},
			{"entries-from-invalid-json", after, nil,
				"Write config entries again that came from invalid JSON, such as a file with a trailing comma. They may have been stored with split routes or " +
					"missing fields."},
		}},
		{"Changed defaults", []note{
			{"lan-retransmit-default", before, nil,
				"With 100 or more members on a lossy network, set `gossip_lan.retransmit_mult = 12` to keep the previous default. " +
					"The default now falls as the pool grows."},
			{"result-cache-size", before, nil,
				"Leave memory on servers for a [result cache](docs/operations/deployment.md#result-cache) of up to 512 MiB instead of 32. " +
					"Its size follows the memory limit."},
			{"auto-encrypt-key-file", before, nil,
				"With `auto_encrypt`, protect the data directories of client agents and their backups. They now hold the agent's private key, in `auto-encrypt.json`."},
		}},
		{"Advertise addresses", []note{
			{"advertise-local-bridge", before, nil,
				"Set `advertise_addr` where an agent must advertise the address of a bridge such as `lxdbr0` or `virbr0`, or of an interface that comes up late. " +
					"Otherwise it may [choose a public address, or wait](docs/operations/deployment.md#advertise-address)."},
		}},
		{"ACLs", []note{
			{"policy-syntax", after, policies("policies that would be refused", hasInvalidSyntax),
				"Correct ACL rules with a missing value, comma or bracket before you write them again: they are now refused. Stored policies keep their meaning."},
		}},
		{"Service mesh", []note{
			{"builtin-proxy-limits", before, allOf(services("sidecar proxies", isSidecar), hasL7Services),
				"Review the `Limits` of upstreams with several targets, such as subsets. Built-in proxies now apply them to each target, as Envoy does."},
		}},
		{"Kubernetes Services", []note{
			{"kubernetes-server-labels", before, nil,
				"With `helm template` or `dist/kubernetes.yaml`, run `kubectl label pods -l app.kubernetes.io/name=lictor lictor/server=lictor " +
					"lictor/serving=true`, with your release's name. Otherwise the Services are empty until the new controller has started."},
		}},
		{"Snapshots", []note{
			{"snapshot-follow-symlink", before, nil,
				"If a job runs `snapshot save` on a symbolic link, pass it the link's target instead, or that backup stops being updated. " +
					"The command now replaces the link, warns and exits with 0. After the upgrade, you can also restore the link and add `-follow-symlink`."},
		}},
	}
}
