// Package accounts has the commands for logins, users, tokens and workspaces. It does not decide who may do
// what: the servers do.
package accounts
