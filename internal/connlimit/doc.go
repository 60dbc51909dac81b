// Package connlimit keeps the connections that a process accepts from using up its file descriptors.
//
// It never refuses a new connection. Beyond a limit it closes an old one of whoever has the most, so
// an honest client gets through even if it shares its address with a flood, as behind a NAT or a proxy.
//
// A connection is idle unless it serves a caller who has proved who they are. So it is idle during the
// TLS handshake, between requests, and during any request of a stranger, however slowly that arrives.
// Idle connections count by address, and busy ones by caller.
//
// Unsent applies the same rule to the memory of responses that wait for their reader.
package connlimit
