package rest

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
)

const (
	markCookie = "tunemesh_device"
	markTime   = 365 * 24 * time.Hour
)

// marks recognizes the devices that have signed in before.
func (s *Server) marks() auth.Marks {
	ring, _ := s.accounts().Keyring() // a new cluster has none for a moment
	return auth.Marks{Key: cmp.Or(ring.PeerSecret, s.logins.spareKey), Password: s.accounts().Password}
}

// marked returns the marks of a device that has opened a session, or "" if it had only an API token.
func (s *Server) marked(from Sender, session api.Token) string {
	if s.madeWith(session) != "" {
		return ""
	}
	return s.marks().Add(from.marks, session.UserID)
}

// anonymous returns whose limits apply to a request without a token: those of its address, unless it
// comes from a known device. Strangers may have the same address, for example behind a proxy.
func (s *Server) anonymous(from Sender) (who string, known bool) {
	if from.marks != "" {
		if devices := s.marks().All(from.marks); len(devices) > 0 {
			return "devices of " + devices[0].UserID, true
		}
	}
	return auth.Site(from.address).String(), false
}

// marksToHeader turns the marks in a browser's cookies into the header that programs send.
func marksToHeader(r *http.Request) {
	var lists []string
	for _, c := range r.Cookies() {
		if strings.HasPrefix(c.Name, markCookie) {
			lists = append(lists, c.Value)
		}
	}
	if len(lists) > 0 {
		r.Header.Set(api.DeviceHeader, strings.Join(lists, auth.MarkSeparator))
	}
}
