package clusterreg

// RulesFeature is the server feature for the commands and fields of registrations that servers of release 0.3.0 cannot apply.
const RulesFeature = "registrations"
