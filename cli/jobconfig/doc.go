// Package jobconfig builds a job and its config from flags and files, and checks them before anything is
// sent. It defines no command and reads no dataset.
package jobconfig
