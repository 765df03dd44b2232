package preflight

// These notes are steps of both an upgrade and a migration.

func sidecarAliasNote() Note {
	return Note{ID: "sidecar-alias", Area: health, When: Before, Risk: Outage, applies: sidecarsHideCriticalServices,
		Text: "If a `sidecar_service` has checks of its own, it now also leaves the mesh while its service is critical. " +
			"Repair or remove a service check that fails although the mesh reaches the service."}
}

func storedSidecarsNote() Note {
	return Note{ID: "stored-sidecars", Area: health, When: After, Risk: WrongResult, applies: sidecarsLackAlias,
		Text: "If a program has registered a `sidecar_service` with checks of its own, register that service again. " +
			"Until then, the sidecar has no alias check, and stays in the mesh when its service fails."}
}

func filterAppliesNote() Note {
	return Note{ID: "filter-applies", Area: programs, When: Before, Risk: WrongResult,
		Text: "If a program sends one `?filter` with all its requests, send it only where it is meant. " +
			"It now also applies to lists such as tokens, sessions and `?recurse`, which fail if they lack its selectors. " +
			"With `?keys` or on a recursive delete, it is refused."}
}

func catalogDatacenterNote() Note {
	return Note{ID: "catalog-datacenter", Area: programs, When: Before, Risk: WrongResult,
		Text: "If a program sends another datacenter's `?dc` to `/v1/catalog/register` or `deregister` and relies on a local write, " +
			"remove the parameter. The write now goes to that datacenter, unless the body names one."}
}

func modifyIndexNote() Note {
	return Note{ID: "modify-index", Area: programs, When: Before, Risk: Refusal,
		Text: "If a script passes `-modify-index` without `-cas` to `kv put` or `config write`, or an empty `?cas=` for a config entry, " +
			"remove that unless the write must depend on the index. It is no longer ignored."}
}
