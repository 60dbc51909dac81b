package rest

import "net/http"

// CheapPasswords makes the hashes of new passwords cheap. With the race detector, each takes half a
// second otherwise.
func (s *Server) CheapPasswords() { s.accounts.Passwords.Memory = 64 }

// Handlers with a part of the protection, for measuring what each part costs.

// Bare returns the routes without any.
func (s *Server) Bare() http.Handler { return s.mux }

// Authorized returns the routes behind the check of the token.
func (s *Server) Authorized() http.Handler { return s.guard().Wrap(s.mux) }

// Limited also has the rate limits.
func (s *Server) Limited() http.Handler { return s.limitRates(s.Authorized()) }
