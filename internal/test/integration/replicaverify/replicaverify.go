// Package replicaverify tests package raftstore/verify on whole clusters.
package replicaverify
