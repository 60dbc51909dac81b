package service

import (
	"context"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/cli/settings"
	"github.com/tunemesh/tunemesh/nodeagent"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/kubernetes"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/nomad"
	"github.com/tunemesh/tunemesh/nodeagent/launcher/remote"
)

// clusters opens the backends of the launchers other than local. Each defines its flags in
// launcherFlags.define.
var clusters = map[string]func(f launcherFlags) (remote.Backend, error){
	"kubernetes": func(f launcherFlags) (remote.Backend, error) { return kubernetes.Open(f.kubernetes) },
	"nomad":      func(f launcherFlags) (remote.Backend, error) { return nomad.Open(f.nomad) },
}

// launcherFlags say where the stages of an agent run.
type launcherFlags struct {
	name      string
	listen    string // for workers
	advertise string
	nomad     nomad.Config

	kubernetes kubernetes.Config
}

func (f *launcherFlags) define(cmd *cobra.Command) {
	names := append([]string{"local"}, slices.Sorted(maps.Keys(clusters))...)
	cmd.Flags().StringVar(&f.name, "launcher", "local", "`NAME` of what runs the stages: "+strings.Join(names, ", "))
	settings.OneOf(cmd.Flags(), "launcher", names...)
	cmd.Flags().StringVar(&f.listen, "worker-addr", "", "`ADDRESS` on which to wait for the workers of a cluster (default: port 7705 of the address that reaches the server)")
	cmd.Flags().StringVar(&f.advertise, "worker-advertise", "", "`HOST:PORT` at which workers reach this agent, if it is not --worker-addr")
	cmd.Flags().StringVar(&f.nomad.Job, "nomad-job", nomad.DefaultJob, "`name` of the Nomad job for stages; NOMAD_ADDR says where Nomad is")
	cmd.Flags().StringVar(&f.kubernetes.Kubeconfig, "kubeconfig", "", "`FILE` with the address of Kubernetes and credentials (default: the service account of this pod)")
	cmd.Flags().StringVar(&f.kubernetes.Namespace, "kubernetes-namespace", "", "`namespace` in which stages run (default: that of the pod or the kubeconfig file)")
	cmd.Flags().StringVar(&f.kubernetes.Template, "kubernetes-template", kubernetes.DefaultTemplate, "`name` of the PodTemplate for stages")
	cmd.Flags().StringVar(&f.nomad.TokenFile, "nomad-token-file", "",
		"`FILE` with the ACL token for Nomad, which is read again before every request")
}

// apply makes an agent use the launcher. host is this machine's address for others. Call close after
// the agent has ended.
func (f launcherFlags) apply(c *nodeagent.Config, host string) (close func() error, err error) {
	if f.name == "local" {
		return func() error { return nil }, nil
	}
	open := clusters[f.name]
	if open == nil {
		return nil, fmt.Errorf("there is no launcher %q: use local, %s", f.name, strings.Join(slices.Sorted(maps.Keys(clusters)), " or "))
	}
	log := c.Logger.With("component", "launcher")
	cluster, err := open(f)
	if err != nil {
		return nil, err
	}
	if f.listen == "" {
		f.listen = net.JoinHostPort(host, "7705")
	}
	l, err := remote.Open(remote.Config{Dir: filepath.Join(c.Dir, "remote"), Listen: f.listen, Advertise: f.advertise, Logger: log}, cluster)
	if err != nil {
		return nil, err
	}
	c.Launcher, c.Detect, c.DetectInterval = l, l.Capability, 30*time.Second // machines come and go
	c.GPULoads = func(context.Context) []api.GPULoad { return nil }          // this machine's GPUs do not matter
	return l.Close, nil
}
