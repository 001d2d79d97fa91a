package release

import "testing"

func TestCheckGo(t *testing.T) {
	for compiler, good := range map[string]bool{
		"go1.25.14": false, "go1.26.8": false, "go1.26.8-X:nodwarf5": false, "go1.27rc1": false, "go1.27.1": false, "devel +abc": false, "": false,
		"go1.26.9": true, "go1.26.10": true, "go1.26.9 X:nodwarf5": true, "go1.27.2": true, "go1.28.0": true,
	} {
		if err := CheckGo(compiler); (err == nil) != good {
			t.Errorf("%q: %v", compiler, err)
		}
	}
}
