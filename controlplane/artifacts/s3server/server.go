// Package s3server is the process of the embedded object store: an S3 server on a folder.
//
// It is separate from package artifacts because it drags in versitygw with some 200 packages.
// Only cmd/tunemesh links it. Tests start it as a program of its own, so that they neither
// compile it with the race detector nor link it.
package s3server

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"

	vgwauth "github.com/versity/versitygw/auth"
	"github.com/versity/versitygw/backend/meta"
	"github.com/versity/versitygw/backend/posix"
	"github.com/versity/versitygw/s3api"
	"github.com/versity/versitygw/s3api/middlewares"

	"github.com/tunemesh/tunemesh/controlplane/artifacts"
)

// Limits of the server. Further connections wait; further requests are told to slow down.
const (
	maxConnections = 1024
	maxRequests    = 512
)

// Main reads artifacts.ServerConfig from standard input and serves until standard input ends,
// which happens when the parent process is gone. It returns the exit code.
//
// It needs a process of its own: versitygw's POSIX backend changes the working directory
// and keeps global state.
func Main() int {
	if err := run(os.Stdin); err != nil {
		fmt.Fprintln(os.Stderr, "object store:", err)
		return 1
	}
	return 0
}

func run(stdin io.Reader) error {
	in := bufio.NewReader(stdin)
	line, err := in.ReadBytes('\n')
	if err != nil {
		return fmt.Errorf("read config from standard input: %w (only the control plane runs this command)", err)
	}
	var o artifacts.ServerConfig
	if err := json.Unmarshal(line, &o); err != nil {
		return fmt.Errorf("read config from standard input: %w", err)
	}
	server, err := open(o)
	if err != nil {
		return err
	}
	orphaned := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, in)
		close(orphaned)
	}()
	failed := make(chan error, 1)
	// Keep-alive stays off. With it, after a zero-byte PUT from minio-go the connection
	// returns each response to the wrong request.
	go func() { failed <- server.ServeMultiPort([]string{o.Address}) }()
	select {
	case err := <-failed:
		return fmt.Errorf("serve on %s: %w", o.Address, err)
	case <-orphaned:
		return nil
	}
}

func open(o artifacts.ServerConfig) (*s3api.S3ApiServer, error) {
	var metadata meta.MetadataStorer = meta.XattrMeta{}
	if o.Sidecar != "" {
		sidecar, err := meta.NewSideCar(o.Sidecar)
		if err != nil {
			return nil, fmt.Errorf("metadata folder: %w", err)
		}
		metadata = sidecar
	}
	backend, err := posix.New(o.Data, metadata, posix.PosixOpts{NewDirPerm: 0o700, NewFilePerm: 0o600,
		SideCarDir: o.Sidecar, ValidateBucketNames: true, CopyObjectThreshold: artifacts.CopyLimit,
		// Lock files are for several gateways on one folder. This is the only one.
		ForceNoObjLockFile: true})
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", o.Data, err)
	}
	root := vgwauth.Account{Access: o.AccessKey, Secret: o.SecretKey, Role: vgwauth.RoleAdmin}
	server, err := s3api.New(backend, middlewares.RootUserConfig{Access: o.AccessKey, Secret: o.SecretKey}, artifacts.Region,
		vgwauth.NewIAMServiceSingle(root), nil, nil, nil, nil,
		s3api.WithMiddleware("/", gate), s3api.WithQuiet(), s3api.WithMpMaxParts(10_000),
		s3api.WithConcurrencyLimiter(maxConnections, maxRequests))
	if err != nil {
		return nil, fmt.Errorf("create server: %w", err)
	}
	return server, nil
}
