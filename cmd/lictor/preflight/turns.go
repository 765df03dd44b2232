package preflight

// ifSeveralServers leaves a note out if the datacenter has one server, which needs no turn to restart or leave.
func ifSeveralServers(k *Cluster) ([]string, error) {
	names, err := k.memberNames(func(m Member) bool { return m.IsServer() })
	return ifUsed(len(names) > 1, err)
}
