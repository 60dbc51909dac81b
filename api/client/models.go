package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/transfer"
)

// createModelTimeout is long because the server reads all files of a model to verify them.
const createModelTimeout = 10 * time.Minute

// RequestModelUploads returns the files of a base model that are not stored yet, with presigned
// URLs for SendModelFile.
func (c *Client) RequestModelUploads(ctx context.Context, name string, files []api.ModelFile) ([]api.Artifact, error) {
	out, err := c.modelUploads(ctx, name, files)
	return slices.DeleteFunc(out.Files, func(a api.Artifact) bool { return slices.Contains(out.Have, a.Name) }), err
}

func (c *Client) modelUploads(ctx context.Context, name string, files []api.ModelFile) (api.UploadReply, error) {
	return post[api.UploadReply](ctx, c, "/api/v1/models/"+esc(name)+"/uploads", api.ModelUploads{Files: files})
}

// SendModelFile uploads a file from RequestModelUploads, a large one in parts. It calls moved
// with the number of bytes sent, or a negative number if bytes must be sent again.
func (c *Client) SendModelFile(ctx context.Context, model string,
	files []api.ModelFile, to api.Artifact, from io.ReaderAt, moved func(int64)) error {
	by := c.transfers(moved)
	if to.Size >= transfer.PartsFrom {
		parts := transfer.CutParts(to.Size)
		if _, err := io.Copy(parts, io.NewSectionReader(from, 0, to.Size)); err != nil {
			return &CallError{"upload " + to.Name, err}
		}
		plan := modelParts{c, "/api/v1/models/" + esc(model) + "/", api.ModelMultipart{Files: files, File: to.Name}}
		if err := by.SendParts(ctx, from, parts.List(), plan, "", func(string) error { return nil }); err != nil {
			return &CallError{"upload " + to.Name, err}
		}
		return nil
	}
	return c.put(ctx, to, from, by, func(ctx context.Context) (string, error) {
		// If another client has uploaded the file meanwhile, sending it again does no harm.
		again, err := c.modelUploads(ctx, model, files)
		for _, a := range again.Files {
			if a.Name == to.Name {
				return a.URL, nil
			}
		}
		return "", cmp.Or(err, errors.New("the control plane returned no new URL"))
	})
}

// modelParts implements transfer.Planner for a file of a base model.
type modelParts struct {
	c    *Client
	path string
	body api.ModelMultipart
}

func (p modelParts) step(ctx context.Context, step api.MultipartStep, id string, parts []api.UploadPart) (api.Multipart, error) {
	p.body.UploadID, p.body.Parts = id, parts
	var out api.Multipart
	err := p.c.do(ctx, multipartCall(p.path+string(step), step, p.body), &out)
	return out, err
}

// Begin implements transfer.Planner.
func (p modelParts) Begin(ctx context.Context, id string) (api.Multipart, error) {
	return p.step(ctx, api.MultipartBegin, id, nil)
}

// Links implements transfer.Planner.
func (p modelParts) Links(ctx context.Context, id string, parts []api.UploadPart) ([]api.UploadPart, error) {
	m, err := p.step(ctx, api.MultipartLinks, id, parts)
	return m.Parts, err
}

// Complete implements transfer.Planner.
func (p modelParts) Complete(ctx context.Context, id string) error {
	_, err := p.step(ctx, api.MultipartComplete, id, nil)
	return err
}

// Abort implements transfer.Planner.
func (p modelParts) Abort(ctx context.Context, id string) error {
	_, err := p.step(ctx, api.MultipartAbort, id, nil)
	return err
}

// ModelObjects lists the files under base/NAME/ in the bucket models, with presigned URLs to
// import them.
func (c *Client) ModelObjects(ctx context.Context, name string) ([]api.Artifact, error) {
	return c.modelFiles(ctx, "/api/v1/models/"+esc(name)+"/objects")
}

// ModelFiles lists the files of a base model, with presigned URLs.
func (c *Client) ModelFiles(ctx context.Context, name string) ([]api.Artifact, error) {
	return c.modelFiles(ctx, "/api/v1/models/"+esc(name)+"/files")
}

func (c *Client) modelFiles(ctx context.Context, path string) ([]api.Artifact, error) {
	out, err := get[api.ModelObjects](ctx, c, path)
	for _, f := range out.Files {
		c.links.remember(f, func(ctx context.Context) ([]api.Artifact, error) { return c.modelFiles(ctx, path) })
	}
	return out.Files, err
}

// DatasetFile returns a dataset's file with a presigned URL.
func (c *Client) DatasetFile(ctx context.Context, id string) (api.Artifact, error) {
	out, err := get[api.Artifact](ctx, c, "/api/v1/datasets/"+esc(id)+"/file")
	c.links.remember(out, func(ctx context.Context) ([]api.Artifact, error) {
		again, err := c.DatasetFile(ctx, id)
		return []api.Artifact{again}, err
	})
	return out, err
}

// ProveModel adds to a manifest the proofs that this client has the files that another model has
// too. open opens a file by its name.
func (c *Client) ProveModel(ctx context.Context, name string, m *api.ModelManifest, open func(file string) (io.ReadCloser, error)) error {
	out, err := c.modelUploads(ctx, name, m.Files)
	if err != nil {
		return err
	}
	m.Challenge, m.Proofs = out.Challenge, map[string]string{}
	for _, file := range out.Prove {
		r, err := open(file)
		if err != nil {
			return &CallError{"read " + file, err}
		}
		m.Proofs[file], err = api.ProveFile(m.Challenge, r)
		if err = errors.Join(err, r.Close()); err != nil {
			return &CallError{"read " + file, err}
		}
	}
	return nil
}

// CreateModel registers an uploaded base model. It may be repeated. If ProveModel has added proofs,
// an error of type api.ProblemChallenge means that they have expired.
func (c *Client) CreateModel(ctx context.Context, name string, m api.ModelManifest) (api.Model, error) {
	return fetch[api.Model](ctx, c, call{method: http.MethodPut, path: "/api/v1/models/" + esc(name), body: m, timeout: createModelTimeout})
}
