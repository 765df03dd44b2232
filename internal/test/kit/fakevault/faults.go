package fakevault

// RevokeIssuers revokes the issuers of a mount, as an operator would after a leak.
func (v *Vault) RevokeIssuers(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for id, i := range v.mounts[path].issuers {
		i.revoked = true
		v.mounts[path].issuers[id] = i
	}
}

// SetRole replaces a role of a mount. Nil deletes it.
func (v *Vault) SetRole(path, name string, role map[string]any) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.mounts[path].roles[name] = role
}

// Stored counts the leaf certificates that a mount retains because their role lacks no_store.
func (v *Vault) Stored(path string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.mounts[path].stored
}
