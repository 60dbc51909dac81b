package service

import (
	"crypto/tls"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/cli/app"
)

// Health returns `tunemesh health`. It is for containers, whose image has no other HTTP client.
func Health() *cobra.Command {
	return &cobra.Command{
		Use:   "health [URL]",
		Short: "Check that a server on this machine is ready, for health checks of containers",
		Long: `Ask a server whether it is ready. The exit code is 0 if it is, and 3 if not.
Without a URL, the command asks the server on this machine. For an agent, use the
address of its metrics.`,
		Example: `  tunemesh health
  tunemesh health http://127.0.0.1:7704/metrics`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			url := "http://127.0.0.1:7700/readyz"
			if len(args) > 0 {
				url = args[0]
			}
			// The request contains no secret, so it does not matter who responds.
			transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
			defer transport.CloseIdleConnections()
			req, err := http.NewRequestWithContext(cmd.Context(), http.MethodGet, url, nil)
			if err != nil {
				return err
			}
			resp, err := (&http.Client{Transport: transport, Timeout: 5 * time.Second}).Do(req)
			if err != nil {
				return app.Unreachable("see the log of the service", "%s does not respond: %v", url, err)
			}
			defer resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				return app.Unreachable("see the log of the service", "%s is not ready: %s", url, resp.Status)
			}
			return nil
		},
	}
}
