package cli_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestTheCommandLineStaysAKnownDeviceAfterALogout(t *testing.T) {
	sent := make(chan string, 3)
	mesh := func(mark string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/v1/auth/login" {
				sent <- r.Header.Get("Tunemesh-Device")
			}
			fmt.Fprintf(w, `{"token":"secret","refresh_token":"refresh","device":%q}`, mark)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	lab, other := mesh("mark of the lab"), mesh("another mark")
	l := real(t, map[string]string{"XDG_CONFIG_HOME": t.TempDir()})
	var got []string
	for _, server := range []string{lab, other, lab} {
		l.stdin = strings.NewReader("password\n")
		if r := l.run("login", server, "--email", "anna@example.org"); r.code != 0 {
			t.Fatalf("login: exit code %d, %s", r.code, r.err)
		}
		got = append(got, <-sent)
		if r := l.run("logout"); r.code != 0 {
			t.Fatalf("logout: exit code %d, %s", r.code, r.err)
		}
	}
	if want := []string{"", "", "mark of the lab"}; !slices.Equal(got, want) {
		t.Errorf("the logins sent %q, want %q", got, want)
	}
}
