// Package app is the core that all commands share: the connection and the saved logins, output, errors and
// exit codes, and the lookup of names. It defines no command of its own and imports none. What needs the trainer or the
// control plane is passed in through Options.
package app
