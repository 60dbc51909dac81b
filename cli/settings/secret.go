package settings

import (
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/spf13/pflag"
)

const (
	hidden = "(hidden)"
	// Marks of flags.
	secretMark = "tunemesh_secret"
	valuesMark = "tunemesh_values"
)

// SecretFile defines the flag --NAME-file for a secret. No flag takes the secret itself, because
// every user of a machine can read the arguments of its processes. TUNEMESH_NAME does.
func SecretFile(flags *pflag.FlagSet, path *string, name, usage string) {
	flags.StringVar(path, name+"-file", "", usage)
	_ = flags.SetAnnotation(name+"-file", secretMark, []string{Variable(name)}) // the flag exists
}

// Secret returns the secret in the file at path, or in an environment variable if path is empty.
func Secret(path, variable string) (string, error) {
	if path == "" {
		return os.Getenv(variable), nil
	}
	return ReadSecret(path)
}

// ReadSecret reads a token or another secret from a file.
func ReadSecret(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("read the secret: %w", err)
	}
	return strings.TrimSpace(string(data)), nil
}

// HideValues marks a flag whose entries are NAME=VALUE with values that may be secrets.
func HideValues(flags *pflag.FlagSet, flag string) {
	_ = flags.SetAnnotation(flag, valuesMark, []string{})
}

// secretOf returns the variable with the secret itself if the flag names a file with it, or "".
func secretOf(f *pflag.Flag) string {
	if variable := f.Annotations[secretMark]; len(variable) > 0 {
		return variable[0]
	}
	return ""
}

func hasSecrets(f *pflag.Flag) bool { return f.Annotations[valuesMark] != nil }

var (
	login    = regexp.MustCompile(`://[^\s,]*@`)
	password = regexp.MustCompile(`(?i)([?&][a-z_]*(?:password|secret|token|key)[a-z_]*=)[^&\s,]*`)
)

// hide replaces the secrets in the text of a flag's value: logins in URLs, and the values of entries
// that may be secret.
func hide(f *pflag.Flag, text string) string {
	if list, ok := f.Value.(pflag.SliceValue); ok && hasSecrets(f) {
		var out []string
		for _, e := range list.GetSlice() {
			name, _, _ := strings.Cut(e, "=")
			out = append(out, name+"="+hidden)
		}
		return strings.Join(out, ",")
	}
	return password.ReplaceAllString(login.ReplaceAllString(text, "://"+hidden+"@"), "${1}"+hidden)
}
