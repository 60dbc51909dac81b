package kubernetes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// connection is an API server, with the credentials for it.
type connection struct {
	url, namespace string
	http           *http.Client
}

// connect uses a kubeconfig file if one is given, or else the service account of this pod. It never falls
// back on ~/.kube/config, so an agent cannot start pods in a cluster that nobody chose for it.
func connect(file string) (*connection, error) {
	rules := &clientcmd.ClientConfigLoadingRules{ExplicitPath: file}
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{})
	config, err := rest.InClusterConfig()
	switch {
	case file != "":
		if config, err = fromFile(loader); err != nil {
			return nil, fmt.Errorf("kubernetes: kubeconfig %s: %w", file, err)
		}
	case errors.Is(err, rest.ErrNotInCluster):
		return nil, errors.New("kubernetes: this agent does not run in a pod: give a kubeconfig file with --kubeconfig")
	case err != nil:
		return nil, fmt.Errorf("kubernetes: this pod has no service account: %w", err)
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return nil, fmt.Errorf("kubernetes: find the namespace: %w", err)
	}
	config.Dial = (&net.Dialer{Timeout: 5 * time.Second}).DialContext
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: %w", err)
	}
	return &connection{url: strings.TrimRight(config.Host, "/"), namespace: namespace, http: client}, nil
}

// fromFile reads only the file. The loader alone would use the pod's own cluster if the file names none.
func fromFile(loader clientcmd.ClientConfig) (*rest.Config, error) {
	file, err := loader.RawConfig()
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.NewDefaultClientConfig(file, &clientcmd.ConfigOverrides{}).ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, fmt.Errorf("it has no cluster for its current context %q", file.CurrentContext)
	}
	return config, err
}

// refusal is an error response of the API server.
type refusal struct {
	Code    int
	Reason  string
	Message string
}

func (r *refusal) Error() string { return r.Message }

// status returns the HTTP status of an error, or 0.
func status(err error) int {
	var r *refusal
	if errors.As(err, &r) {
		return r.Code
	}
	return 0
}

// open sends a request and returns the body of the response.
func (c *connection) open(ctx context.Context, method, path string, in any) (io.ReadCloser, error) {
	var body io.Reader
	if in != nil {
		data, err := json.Marshal(in)
		if err != nil {
			return nil, fmt.Errorf("kubernetes: %w", err)
		}
		body = bytes.NewReader(data)
	}
	req, err := http.NewRequestWithContext(ctx, method, c.url+path, body)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: %w", err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, fmt.Errorf("kubernetes: %w", err)
	}
	if resp.StatusCode/100 == 2 {
		return resp.Body, nil
	}
	defer resp.Body.Close()
	r := &refusal{}
	data, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if json.Unmarshal(data, r) != nil || r.Message == "" {
		r.Message = resp.Status
	}
	r.Code = resp.StatusCode
	return nil, fmt.Errorf("kubernetes: %w", r)
}

// requestTime limits requests that do not wait for a change.
const requestTime = 20 * time.Second

// do sends a request and decodes the response into out, which may be nil.
func (c *connection) do(ctx context.Context, method, path string, in, out any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	body, err := c.open(ctx, method, path, in)
	if err != nil {
		return err
	}
	defer body.Close()
	if out == nil {
		_, err = io.Copy(io.Discard, body)
	} else {
		err = json.NewDecoder(body).Decode(out)
	}
	if err != nil {
		return fmt.Errorf("kubernetes: response to %s %s: %w", method, path, err)
	}
	return nil
}
