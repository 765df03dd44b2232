// Package tiers checks that every Go test runs in some tier, by comparing the tests in the source with the commands of .ci/steps.
// It also tests the scripts that run those steps and tag the releases.
package tiers
