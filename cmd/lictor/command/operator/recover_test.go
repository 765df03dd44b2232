package operator

import "testing"

func TestServerList(t *testing.T) {
	var l serverList
	for text, good := range map[string]bool{"a=10.0.0.1:8300": true, "b=10.0.0.2:8300,non-voter": true, "a": false, "=x:1": false, "a=": false, "a=x:1,voter": false} {
		if err := l.Set(text); (err == nil) != good {
			t.Errorf("%q: %v", text, err)
		}
	}
	if len(l) != 2 {
		t.Errorf("%v", l)
	}
}
