package router

// Methods that are not calls on a domain: names are part of the protocol.
const (
	FetchMethod   = "View.Fetch"       // the answer to a query, once
	FollowMethod  = "View.Follow"      // the answer to a query, again and again
	LeaderMethod  = "Servers.Leader"   // a stream of the ids of who leads, "" while nobody does
	SaveMethod    = "Snapshot.Save"    // a transfer
	RestoreMethod = "Snapshot.Restore" // a transfer
)
