package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"aead.dev/minisign"

	"github.com/tunemesh/tunemesh/internal/release"
)

// signer is the key of the person who makes the release.
type signer struct {
	secret    minisign.PrivateKey
	public    string
	throwaway bool
}

// openKey reads a secret key of minisign. Without a file it makes a key that is never written to disk.
func openKey(file string) (signer, error) {
	var k signer
	var err error
	if file == "" {
		k.throwaway = true
		_, k.secret, err = minisign.GenerateKey(nil)
	} else if k.secret, err = readKey(file); err != nil {
		err = fmt.Errorf("the key %s: %w (MINISIGN_PASSWORD must contain its password, if it has one)", file, err)
	}
	if err != nil {
		return k, err
	}
	k.public = k.secret.Public().(minisign.PublicKey).String()
	return k, nil
}

func readKey(file string) (key minisign.PrivateKey, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return key, err
	}
	if minisign.IsEncrypted(text) {
		return minisign.DecryptKey(os.Getenv("MINISIGN_PASSWORD"), text)
	}
	return key, key.UnmarshalText(text)
}

// sign writes the checksums of all files, and signs them together with the version. It signs the list
// itself, not its hash as newer versions of minisign do, because install.sh can check that with OpenSSL.
func (m *maker) sign() error {
	files, err := os.ReadDir(m.out)
	if err != nil {
		return err
	}
	var list bytes.Buffer
	for _, f := range files {
		sum, err := checksum(filepath.Join(m.out, f.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&list, "%s  %s\n", sum, f.Name())
	}
	if err := write(filepath.Join(m.out, release.Sums), list.Bytes()); err != nil {
		return err
	}
	signature := minisign.SignWithComments(m.key.secret, list.Bytes(), release.Comment(m.version), "signature of tunemesh "+m.version)
	return write(filepath.Join(m.out, release.Signature), signature)
}
