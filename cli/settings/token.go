package settings

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
)

// JoinToken reads the token with which a server or a node joins the mesh. No flag takes the token itself,
// because every user of the machine can read the arguments of its processes.
type JoinToken struct{ file, onCommandLine string }

// Define defines --token-file for a token with this role.
func (j *JoinToken) Define(cmd *cobra.Command, role string) {
	f := cmd.Flags()
	SecretFile(f, &j.file, "token",
		"`FILE` that contains a token with the role "+role+", or - for standard input (default: the token in TUNEMESH_TOKEN)")
	f.StringVar(&j.onCommandLine, "token", "", "")
	_ = f.MarkHidden("token")
}

// Read returns the token, or "" if none is given.
func (j *JoinToken) Read(cmd *cobra.Command) (string, error) {
	if j.onCommandLine != "" {
		return "", app.Invalid("", "--token would show the token to everybody who lists the processes of this machine: set TUNEMESH_TOKEN, or use --token-file FILE, or --token-file - to read it from standard input")
	}
	if j.file != "-" {
		token, err := Secret(j.file, "TUNEMESH_TOKEN")
		_ = os.Unsetenv("TUNEMESH_TOKEN") // so that no child process inherits it
		return token, err
	}
	data, err := io.ReadAll(io.LimitReader(cmd.InOrStdin(), 64<<10))
	if err != nil {
		return "", fmt.Errorf("read the token from standard input: %w", err)
	}
	if token := strings.TrimSpace(string(data)); token != "" {
		return token, nil
	}
	return "", app.Invalid("", "--token-file -: there is no token on standard input")
}
