package profile

import "testing"

// Names are compared in their plain form, so any other entry would never match.
func TestColumnNamesArePlain(t *testing.T) {
	for _, list := range columnNames.Names {
		for _, name := range columnNames.Get(list) {
			if name != plainName(name) {
				t.Errorf("%s: write %q as %q", list, name, plainName(name))
			}
		}
	}
}
