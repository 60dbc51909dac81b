package service

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/controlplane"
)

// offerFirstAccount prints a link to create the first admin account, unless an admin can sign in. Only
// the initial servers of a cluster have the token that this needs. They name the same account, so only
// one is created, and the link of each of them works until one was used.
func offerFirstAccount(cmd *cobra.Command, server *controlplane.Server, version string) {
	token, err := server.AdminToken()
	if err != nil {
		return
	}
	out := cmd.OutOrStdout()
	if whole, err := api.ParseToken(token); err == nil && len(whole.CA) > 0 {
		fmt.Fprintf(out, "fingerprint of the cluster's CA, for tunemesh login: %x\n", whole.CA)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), 20*time.Second)
	defer cancel()
	c := client.New(client.Config{Servers: []string{server.URL()}, Token: token, UserAgent: "tunemesh-controlplane/" + version})
	defer c.Close()
	users, err := c.Users(ctx)
	if err != nil {
		return // for example, admin.token was revoked
	}
	for _, u := range users {
		if u.Admin && !u.Disabled && len(u.SignsInWith) > 0 {
			return
		}
	}
	if made, err := c.CreateUser(ctx, api.UserRequest{Admin: true}, "first admin"); err == nil && made.Invitation != nil {
		fmt.Fprintf(out, "To create the first account, open this link. It works once, for 7 days:\n\n  %s\n\nGet another one with: tunemesh user invite --admin\n", api.InvitationLink(server.URL(), *made.Invitation))
	}
}
