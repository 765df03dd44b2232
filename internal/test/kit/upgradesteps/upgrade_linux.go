package upgradesteps

// UpgradeCases returns at least one case for each blocking upgrade note. Each release starts with none.
func UpgradeCases() []Case {
	return append(patternCases(), intentionDefaultCase())
}
