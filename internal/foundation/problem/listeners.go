package problem

func listenerKinds() []Kind {
	return []Kind{}
}
