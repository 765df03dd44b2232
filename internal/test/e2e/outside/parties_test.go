//go:build e2e && linux

package outside

import "time"

// A fault is a way in which a party breaks.
type fault string

// Faults of a network service. See target and receiver.
const (
	gone          fault = "is gone"
	neverAccepts  fault = "never accepts"
	neverReads    fault = "never reads"
	silent        fault = "says nothing"
	resets        fault = "resets"
	halfHeader    fault = "stops in the header"
	halfBody      fault = "stops in the body"
	trickles      fault = "trickles"
	endless       fault = "sends without end"
	silentHTTP1   fault = "is silent after the handshake"
	silentHTTP2   fault = "is silent after the HTTP2 handshake"
	lateHandshake fault = "finishes the handshake late"
)

// Faults of a folder or a program. See folder, share and program.
const (
	hungMount      fault = "is on a hung mount"
	hungOpenFile   fault = "hangs while it is open"
	removed        fault = "is removed"
	hangs          fault = "hangs"  // until it is killed
	stalls         fault = "stalls" // until it is repaired
	unkillable     fault = "cannot be killed"
	ignoresSignals fault = "ignores signals"
	stopsItself    fault = "stops itself"
	readsInput     fault = "reads its input"
	printsForEver  fault = "prints without end"
	leavesJob      fault = "leaves a background job"
)

type faults = []fault

var (
	brokenTargets  = faults{neverAccepts, silent, resets, halfHeader, halfBody, trickles, endless, silentHTTP1, silentHTTP2, lateHandshake}
	brokenServices = faults{neverAccepts, silent, silentHTTP1, halfBody, trickles, endless}
	brokenPlain    = faults{neverAccepts, silent, halfBody, trickles, endless} // for a service without TLS
	unfinishedBody = faults{halfBody, trickles, endless}
	brokenScripts  = faults{hangs, ignoresSignals, stopsItself, readsInput, printsForEver, leavesJob, removed}
)

// A row is a party and the ways in which it breaks.
type row struct {
	party string
	// stage sets up one instance of the party for one fault, before the agent starts.
	stage  func(*host, fault) work
	faults faults
	// survives lists the faults under which the party's work must still succeed. Under the others it must fail.
	survives faults
	// together gives one agent an instance of the party for each fault. Otherwise each fault has its own agent.
	together bool
	// log is a regular expression that a warning or error must match while the party is broken.
	log string
	// hold is how long the party is broken before its work is judged. The default is defaultHold.
	hold time.Duration
	// limit is how long the agent may take to notice the fault, and to recover. The default is defaultLimit.
	limit time.Duration
	// reloadNeeds says that a reload needs the party. It may then fail, but must still return.
	reloadNeeds bool
	// restartRefusal is a text that "lictor restart" must fail with while the party is broken. After the repair, it must succeed.
	restartRefusal string
	// cluster adds two servers, and moves the leadership away and back while the party is broken.
	cluster bool
	// quick puts the row into TestQuick. Such a row takes about 20 s and uses little CPU.
	quick bool
}

var parties = []row{
	{party: "S3", stage: s3Backups, faults: brokenServices, log: "backup", limit: 2 * time.Minute},
	{party: "S3 of a cluster", stage: s3Backups, faults: faults{silentHTTP1}, cluster: true, limit: 2 * time.Minute},
	{party: "instance metadata", stage: instanceMetadata, faults: brokenPlain, log: "backup", limit: 2 * time.Minute},
	{party: "backup folder", stage: backupFolder, faults: faults{hungMount, removed}, log: "backup"},
	{party: "backup folder of a cluster", stage: backupFolder, faults: faults{hungMount}, cluster: true},
	{party: "backup file", stage: backupFile, faults: faults{hungOpenFile}, log: "backup", restartRefusal: ".snap.tmp-"},

	{party: "watch script", stage: watchScript, faults: faults{stalls, unkillable, hungMount, removed}, log: "handler"},
	{party: "HTTP watch handler", stage: watchHandler("http"), faults: brokenTargets, together: true, log: "handler"},
	{party: "HTTPS watch handler", stage: watchHandler("https"), faults: brokenTargets, together: true, log: "handler"},
	{party: "proxy of a watch handler", stage: proxied(proxiedWatch), faults: brokenPlain, log: "handler"},
	{party: "proxy of a check", stage: proxied(proxiedCheck), faults: brokenPlain},

	{party: "JWKS", stage: jwtLogin("JWKSURL", "/keys"), faults: brokenServices, together: true, log: "identity_provider_failed"},
	{party: "OIDC discovery", stage: jwtLogin("OIDCDiscoveryURL", ""), faults: brokenServices, together: true, log: "identity_provider_failed"},
	{party: "Kubernetes API", stage: kubernetesLogin, faults: brokenServices, together: true, log: "identity_provider_failed"},
	{party: "AWS STS", stage: awsLogin, faults: brokenServices, together: true, log: "identity_provider_failed"},
	{party: "Vault as the CA", stage: vaultSigning, faults: brokenServices, log: "(?i)vault"},
	{party: "Vault in a CA configuration", stage: vaultConfiguration, faults: brokenServices},
	{party: "Vault of a cluster", stage: vaultSigning, faults: faults{silentHTTP1}, cluster: true},
	{party: "Prometheus", stage: prometheus, faults: brokenServices, log: "Prometheus"},
	{party: "peer", stage: peering, faults: faults{neverAccepts, silent, resets}, log: "peer"},

	{party: "HTTP check", stage: urlCheck("http", agentCheck), faults: brokenTargets, survives: unfinishedBody, together: true},
	{party: "HTTPS check", stage: urlCheck("https", agentCheck), faults: brokenTargets, survives: unfinishedBody, together: true, quick: true},
	{party: "external HTTP check", stage: urlCheck("http", externalCheck), faults: brokenTargets, survives: unfinishedBody, together: true},
	{party: "external HTTPS check", stage: urlCheck("https", externalCheck), faults: brokenTargets, survives: unfinishedBody, together: true},
	{party: "H2PING check", stage: addressCheck("H2PING", "H2PingUseTLS", false), faults: brokenTargets, together: true},
	{party: "H2PING check with TLS", stage: addressCheck("H2PING", "H2PingUseTLS", true), faults: brokenTargets, together: true},
	{party: "gRPC check", stage: addressCheck("GRPC", "GRPCUseTLS", false), faults: brokenTargets, together: true},
	{party: "gRPC check with TLS", stage: addressCheck("GRPC", "GRPCUseTLS", true), faults: brokenTargets, together: true},
	{party: "TCP check", stage: addressCheck("TCP", "TCPUseTLS", false), faults: faults{neverAccepts, gone, silent}, survives: faults{silent}, together: true},
	{party: "TCP check with TLS", stage: addressCheck("TCP", "TCPUseTLS", true), faults: faults{neverAccepts, silent, resets, lateHandshake}, together: true},
	{party: "UDP check", stage: udpCheck, faults: faults{gone, neverReads}, survives: faults{neverReads}, together: true},
	{party: "script check", stage: scriptCheck, faults: brokenScripts, survives: faults{readsInput, leavesJob}, together: true},
	{party: "stuck script check", stage: scriptCheck, faults: faults{unkillable, hungMount}, quick: true},
	{party: "long stuck script check", stage: scriptCheck, faults: faults{unkillable, hungMount}, hold: 30 * time.Second, log: "check"},
	{party: "systemctl", stage: osServiceCheck, faults: faults{hangs, unkillable, hungMount}},
	{party: "Docker", stage: dockerDaemon, faults: brokenPlain},
	{party: "Docker command", stage: dockerCommand, faults: faults{stalls}, hold: 25 * time.Second},
	{party: "exec job", stage: execJob, faults: faults{hangs, printsForEver, unkillable, hungMount}},
	{party: "discovery program", stage: autoJoin, faults: faults{stalls, unkillable, hungMount}},

	{party: "recursor over TCP", stage: tcpRecursor, faults: brokenPlain},
	{party: "recursor over UDP", stage: udpRecursor, faults: faults{gone, neverReads}},
	{party: "first of two recursors", stage: firstRecursor, faults: faults{neverReads}, survives: faults{neverReads}},
	{party: "only name server", stage: onlyNameServer, faults: faults{gone, neverReads}},
	{party: "first of two name servers", stage: firstNameServer, faults: faults{neverReads}, survives: faults{neverReads}},

	{party: "statsite", stage: statsite, faults: faults{gone, neverAccepts, neverReads}},
	{party: "statsd", stage: statsd, faults: faults{gone, neverReads}},
	{party: "DogStatsD", stage: dogStatsD, faults: faults{gone, neverReads}},
	{party: "syslog", stage: syslog, faults: faults{gone, neverReads}},
	{party: "audit syslog", stage: auditSyslog, faults: faults{gone, neverReads}, log: "audit", reloadNeeds: true, limit: 3 * time.Minute},
	{party: "audit pipe", stage: auditPipe, faults: faults{gone, neverReads}, log: "audit", reloadNeeds: true, limit: 3 * time.Minute},
	{party: "systemd notify socket", stage: notifySocket, faults: faults{gone, neverReads}, hold: 30 * time.Second},
	{party: "reader of the output", stage: outputReader, faults: faults{gone, neverReads}, quick: true},
	{party: "log folder", stage: logFolder, faults: faults{hungMount, removed}, survives: faults{removed}, quick: true},
	{party: "log folder at a restart", stage: logFolder, faults: faults{hungMount}, restartRefusal: "open the log"},
	{party: "log file", stage: logFile, faults: faults{hungOpenFile}, log: "log output is blocked", hold: 3 * time.Second, quick: true},
	{party: "log file at a restart", stage: logFile, faults: faults{hungOpenFile}, restartRefusal: "agent.log"},
	{party: "audit file", stage: auditFile, faults: faults{hungOpenFile}, log: "audit", reloadNeeds: true, restartRefusal: "audit.json", limit: 3 * time.Minute},
	{party: "empty data folder", stage: emptyDataFolders, faults: faults{removed}, survives: faults{removed}, log: "data_dir", quick: true},
	{party: "configuration file", stage: configFile, faults: faults{hungMount, removed}, log: "reload", reloadNeeds: true},
	{party: "certificate file", stage: certificateFiles, faults: faults{hungMount, removed}, log: "reload", reloadNeeds: true},
	{party: "web UI folder", stage: uiFolder, faults: faults{hungMount, removed}},

	{party: "HTTP client", stage: client, faults: httpClients, survives: httpClients, together: true},
	{party: "other client", stage: client, faults: otherClients, survives: otherClients, together: true},
	{party: "event stream client", stage: eventStream, faults: faults{neverReads}, survives: faults{neverReads}},
	{party: "client with idle connections", stage: idleConnections, faults: faults{stalls}, survives: faults{stalls}, log: `127\.0\.0\.1`, quick: true},
}
