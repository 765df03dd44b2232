package problem

func taskKinds() []Kind {
	return []Kind{}
}
