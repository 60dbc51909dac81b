package accounts

import (
	"fmt"
	"os/exec"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/app"
)

// OpenCommand returns `tunemesh open`.
func OpenCommand(a *app.App) *cobra.Command {
	var printOnly bool
	c := &cobra.Command{
		Use:   "open",
		Short: "Open the web UI in your browser, signed in",
		Long: `Open the web UI in your browser, signed in as the owner of your access token. The link works
once, for 10 minutes. On a machine without a screen, open the printed link on another one.
With --json: {"url", "code", "expires_at"}.`,
		Example: `  tunemesh open
  tunemesh open --print`,
		RunE: a.Online(func(c *app.Call) error {
			code, err := c.Mesh.CreateSignInCode(c.Ctx)
			if err != nil {
				return err
			}
			link := api.SignInLink(c.Login.Servers()[0], code)
			if c.JSON {
				return c.PrintJSON(struct {
					URL string `json:"url"`
					api.SignInCode
				}{link, code})
			}
			c.Println(link)
			if !printOnly && c.Screen.Terminal && browse(a, link) != nil {
				fmt.Fprintln(c.Err, "No browser found here: open the link yourself.")
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&printOnly, "print", false, "only print the link")
	return c
}

// browse opens a link in the user's browser.
func browse(a *app.App, link string) error {
	program := map[string][]string{"darwin": {"open"}, "windows": {"rundll32", "url.dll,FileProtocolHandler"}}[runtime.GOOS]
	if program == nil {
		if a.Getenv("DISPLAY") == "" && a.Getenv("WAYLAND_DISPLAY") == "" {
			return exec.ErrNotFound
		}
		program = []string{"xdg-open"}
	}
	return exec.Command(program[0], append(program[1:], link)...).Start()
}
