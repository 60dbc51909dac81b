package api_test

import (
	"bytes"
	"crypto/sha256"
	"reflect"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
)

func longToken() api.JoinToken {
	return api.JoinToken{CA: api.CAPin([]byte("a public key")), Role: api.RoleNode, Bearer: "tm_abcdefghijkl_secretsecretsecret"}
}

func TestATokenContainsTheHashOfTheCA(t *testing.T) {
	want := longToken()
	got, err := api.ParseToken(" " + want.String() + "\n")
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v (%v)", got, want, err)
	}
	if text := want.String(); !strings.HasPrefix(text, "M1") || !strings.HasSuffix(text, "::node:abcdefghijkl_secretsecretsecret") {
		t.Errorf("the text is %s", text)
	}
	plain, err := api.ParseToken("tm_abc_def")
	if err != nil || plain.CA != nil || plain.Role != "" || plain.Bearer != "tm_abc_def" || plain.String() != "tm_abc_def" {
		t.Errorf("the short form was parsed as %+v (%v)", plain, err)
	}
}

func TestTheErrorForAnIncompleteTokenDoesNotContainIt(t *testing.T) {
	complete := longToken().String()
	for _, text := range []string{"M1", complete[:40], complete[:68], strings.Replace(complete, "::", ":", 1),
		strings.Replace(complete, "node", "", 1), complete[:2] + "zz" + complete[4:],
		complete[:2] + complete[4:], strings.TrimSuffix(complete, "abcdefghijkl_secretsecretsecret")} {
		_, err := api.ParseToken(text)
		if err == nil {
			t.Errorf("%s was accepted", text)
		} else if strings.Contains(err.Error(), "secretsecret") {
			t.Errorf("the error contains the token: %v", err)
		}
	}
}

func FuzzParseToken(f *testing.F) {
	f.Add(longToken().String())
	f.Add("tm_abc_def")
	f.Add("M1::node:x")
	f.Add("M1" + strings.Repeat("AB", 32) + "::server:tm_tm_x")
	f.Add("")
	f.Fuzz(func(t *testing.T, text string) {
		token, err := api.ParseToken(text)
		if err != nil {
			if _, secret, ok := strings.Cut(text, "::"); ok && len(secret) > 24 && strings.Contains(err.Error(), secret) {
				t.Fatalf("the error contains the token: %v", err)
			}
			return
		}
		if len(token.CA) != 0 && (len(token.CA) != sha256.Size || token.Role == "" || !strings.HasPrefix(token.Bearer, "tm_")) {
			t.Fatalf("%q was parsed as %+v", text, token)
		}
		again, err := api.ParseToken(token.String())
		if err != nil || !bytes.Equal(again.CA, token.CA) || again.Role != token.Role || again.Bearer != token.Bearer {
			t.Fatalf("%q was parsed as %+v, and that as %+v, %v", text, token, again, err)
		}
	})
}
