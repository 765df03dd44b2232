package router

// RPC methods that belong to no data domain. The names are part of the wire protocol.
const (
	FetchMethod   = "View.Fetch"       // runs a query once
	FollowMethod  = "View.Follow"      // subscribes to a query
	LeaderMethod  = "Servers.Leader"   // streams the leader ID, "" if there is none
	SaveMethod    = "Snapshot.Save"    // bulk transfer
	RestoreMethod = "Snapshot.Restore" // bulk transfer
)
