package inference

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
	"github.com/tunemesh/tunemesh/internal/atomicfile"
	"github.com/tunemesh/tunemesh/trainer/inference"
)

func keyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "key FILE",
		Short: "Create a key for a served model and print its SHA-256",
		Long: `Write a new key to FILE, unless that exists, and print the SHA-256 of the key. A
stage of kind inference needs it as inference.key_sha256 to serve gRPC. Its clients
name the file with --key-file.`,
		Example: `  tunemesh inference key replicas.key`,
		Args:    app.ExactArgs("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := ensureKey(args[0])
			if err == nil {
				fmt.Fprintln(cmd.OutOrStdout(), inference.KeySum(key))
			}
			return err
		},
	}
}

// serviceKey returns the key for a service at addr, and its file. Without a file, it makes a new key
// that clientKey finds.
func serviceKey(file, addr string) (key, path string, err error) {
	if file != "" {
		key, err = ensureKey(file)
		return key, file, err
	}
	if path, err = ownKeyFile(addr); err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o700)
	}
	if err == nil {
		key, err = newKey(path)
	}
	if err != nil {
		return "", "", app.Invalid("name another place with --key-file FILE", "cannot save the key of the service: %v", err)
	}
	return key, path, nil
}

// clientKey returns the key in a file. Without a file, it returns that of this user's service at addr,
// or "" if there is none.
func clientKey(file, addr string) (string, error) {
	if file != "" {
		return readKey(file)
	}
	if path, err := ownKeyFile(addr); err == nil {
		if key, err := readKey(path); err == nil {
			return key, nil
		}
	}
	return "", nil
}

// ownKeyFile returns the file for the key of a service at addr. Each address has its own, so that a key
// is never sent to another service. It lies beside the login, where stages cannot read.
func ownKeyFile(addr string) (string, error) {
	login, err := app.ContextPath(nil)
	if err != nil {
		return "", err
	}
	host, port, err := net.SplitHostPort(addr)
	switch host {
	case "", "0.0.0.0", "::", "127.0.0.1", "::1":
		host = "localhost"
	}
	name := strings.NewReplacer(":", "_", "/", "_", `\`, "_").Replace(host + "-" + port + ".key")
	return filepath.Join(filepath.Dir(login), "inference", name), err
}

// ensureKey returns the key in a file, which it creates if it does not exist.
func ensureKey(path string) (string, error) {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return readKey(path)
	}
	key, err := newKey(path)
	if err != nil {
		return "", app.Invalid("name a file in a folder that you can write to", "cannot save the key: %v", err)
	}
	return key, nil
}

func newKey(path string) (string, error) {
	key := rand.Text()
	return key, atomicfile.WriteFile(path, []byte(key+"\n"), 0o600)
}

func readKey(path string) (string, error) {
	const hint = "--key-file takes a file from `tunemesh inference key` or `tunemesh inference serve`"
	data, err := os.ReadFile(path)
	if err != nil {
		return "", app.Invalid(hint, "cannot read the key: %v", err)
	}
	key := strings.TrimSpace(string(data))
	if len(key) < inference.MinKeyLength || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", app.Invalid(hint, "%s has no key: want %d or more ASCII characters without spaces", path, inference.MinKeyLength)
	}
	return key, nil
}
