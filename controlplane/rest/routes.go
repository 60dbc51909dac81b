package rest

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Tags group the routes in the OpenAPI description.
const (
	tagDatasets = "Datasets"
	tagJobs     = "Jobs"
	tagNodes    = "Nodes"
	tagModels   = "Models"
	tagAgents   = "Agents"
	tagAdvice   = "Assistant"
	tagServer   = "Server"
)

// routes registers the routes of the OpenAPI description, each with the role that it requires.
func (s *Server) routes() {
	raw(s, api.RoleUser, uploadOperation(), s.uploadDataset)
	add(s, api.RoleViewer, op("GET", "/api/v1/datasets", tagDatasets, "list-datasets", "List datasets, newest first", datasetOrder.sorts), s.listDatasets)
	add(s, api.RoleViewer, op("GET", "/api/v1/datasets/{id}", tagDatasets, "get-dataset", "Get a dataset"), s.getDataset)
	add(s, api.RoleUser, op("GET", "/api/v1/datasets/{id}/file", tagDatasets, "get-dataset-file", "Get a presigned URL of a dataset's file"), s.getDatasetFile)
	if s.Reader.Previews() {
		add(s, api.RoleUser, op("POST", "/api/v1/datasets/{id}/preview", tagDatasets, "preview-dataset", "Preview what a job would train on", func(o *huma.Operation) {
			o.Description = "Reads the whole file with the code of the stages, which takes seconds for a million rows. Token counts are those of the bundled model. If a job could not use the dataset, faults has the reasons."
		}), s.previewDataset)
	}

	add(s, api.RoleUser, op("POST", "/api/v1/jobs", tagJobs, "submit-job", "Submit a job", func(o *huma.Operation) {
		o.Description = "Submitting the same id with the same spec again returns the existing job, with status 200 instead of 201."
		o.DefaultStatus = http.StatusCreated
	}), s.submitJob)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs", tagJobs, "list-jobs", "List jobs, newest first", jobOrder.sorts), s.listJobs)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs/{id}", tagJobs, "get-job", "Get a job with its stages"), s.getJob)
	add(s, api.RoleUser, op("POST", "/api/v1/jobs/{id}/cancel", tagJobs, "cancel-job", "Cancel a job"), s.cancelJob)
	add(s, api.RoleUser, op("POST", "/api/v1/jobs/{id}/resume", tagJobs, "resume-job", "Resume a failed or cancelled job after its last successful stage"), s.resumeJob)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs/{id}/stages", tagJobs, "list-stages", "List a job's stages in topological order", stageOrder.sorts), s.listStages)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs/{id}/attempts", tagJobs, "list-attempts", "List a job's attempts, oldest first", attemptOrder.sorts), s.listAttempts)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs/{id}/artifacts", tagJobs, "list-artifacts", "List the artifacts of a job, with presigned URLs", artifactOrder.sorts), s.listArtifacts)
	add(s, api.RoleViewer, op("GET", "/api/v1/jobs/{id}/dead-letters", tagJobs, "list-job-dead-letters", "List a job's dead letters", deadLetterOrder.sorts), s.listJobDeadLetters)
	raw(s, api.RoleViewer, eventsOperation(), s.streamEvents)
	add(s, api.RoleViewer, op("GET", "/api/v1/dead-letters", tagJobs, "list-dead-letters", "List all dead letters", deadLetterOrder.sorts), s.listDeadLetters)

	add(s, api.RoleViewer, op("GET", "/api/v1/nodes", tagNodes, "list-nodes", "List nodes", nodeOrder.sorts), s.listNodes)
	add(s, api.RoleViewer, op("GET", "/api/v1/nodes/{id}", tagNodes, "get-node", "Get a node"), s.getNode)
	add(s, api.RoleAdmin, op("PATCH", "/api/v1/nodes/{id}", tagNodes, "change-node", "Drain a node, or decide whether it may run attempts"), s.changeNode)

	s.modelRoutes()
	add(s, api.RoleUser, op("GET", "/api/v1/models/{name}/files", tagModels, "list-model-files", "List the files of a base model, with presigned URLs"), s.listModelFiles)
	add(s, api.RoleUser, op("GET", "/api/v1/models/{name}/objects", tagModels, "list-model-objects", "List the files under base/NAME in the bucket models, to import them"), s.listModelObjects)
	add(s, api.RoleUser, op("POST", "/api/v1/models/{name}/uploads", tagModels, "request-model-uploads", "Get presigned URLs to upload the files of a base model"), s.requestModelUploads)
	add(s, api.RoleUser, op("PUT", "/api/v1/models/{name}", tagModels, "create-model", "Register an uploaded base model", func(o *huma.Operation) {
		o.Description = "The server first reads the files and checks their hashes, which takes a few seconds per GB. Registering the same name with the same files again returns the existing model, with status 200 instead of 201. Replacing a model requires the role admin."
		o.DefaultStatus = http.StatusCreated
	}), s.createModel)

	add(s, api.RoleNode, op("PUT", "/agent/v1/nodes/{id}", tagAgents, "register-node", "Register a node", lenient), s.registerNode)
	add(s, api.RoleNode, op("POST", "/agent/v1/nodes/{id}/heartbeat", tagAgents, "heartbeat", "Renew a node's lease", lenient), s.heartbeat)
	add(s, api.RoleNode, op("PUT", "/agent/v1/nodes/{id}/drain", tagAgents, "drain-own-node", "Take a node out of service while its program is upgraded", lenient), s.drainOwnNode)
	add(s, api.RoleNode, op("GET", "/agent/v1/nodes/{id}/assignments", tagAgents, "get-assignments", "Wait for the attempts that a node must run", func(o *huma.Operation) {
		o.Description = "Responds as soon as the index differs from the given one, or after the wait. The node must stop every attempt that is not in the response."
	}), s.assignments)
	add(s, api.RoleNode, op("POST", "/agent/v1/attempts/{fence}/events", tagAgents, "append-events", "Append events of an attempt", lenient), s.appendEvents)
	add(s, api.RoleNode, op("POST", "/agent/v1/attempts/{fence}/uploads", tagAgents, "request-uploads", "Get presigned URLs to upload files of an attempt", lenient), s.requestUploads)
	add(s, api.RoleNode, op("POST", "/agent/v1/attempts/{fence}/checkpoints", tagAgents, "report-checkpoint", "Register an uploaded checkpoint", lenient), s.reportCheckpoint)
	add(s, api.RoleNode, op("POST", "/agent/v1/attempts/{fence}/report", tagAgents, "report-attempt", "Report the start or the end of an attempt", lenient), s.reportAttempt)

	add(s, api.RoleMetrics, op("GET", "/api/v1/sd/prometheus", tagServer, "discover-targets", "List the targets for Prometheus HTTP service discovery"), s.discoverTargets)
	s.feedRoutes()
	s.resultRoutes()
	s.deletionRoutes()
	s.editRoutes()
	s.checkRoutes()
	s.usageRoutes()
	s.workspaceRoutes()
	s.relayRoutes()
	s.deploymentRoutes()
	s.enrolRoutes()
	s.tokenRoutes()
	s.sessionRoutes()
	s.loginRoutes()
	s.deviceRoutes()
	s.providerRoutes()
	s.userRoutes()
	s.profileRoutes()
	s.clusterRoutes()
	s.probeRoutes()
	s.auditRoutes()
	s.multipartRoutes()
	s.adviceRoutes()

	add(s, auth.Public, op("GET", "/api/v1/version", tagServer, "get-version", "Get the server's version"), s.version)
	add(s, auth.Public, op("GET", "/healthz", tagServer, "healthz", "Check that the server is running"), s.healthz)
	add(s, auth.Public, op("GET", "/readyz", tagServer, "readyz", "Check that the server is ready: it knows a leader and the object store answers"), s.readyz)
}

func op(method, path, tag, id, summary string, changes ...func(*huma.Operation)) huma.Operation {
	o := huma.Operation{Method: method, Path: path, Tags: []string{tag}, OperationID: id, Summary: summary}
	for _, change := range changes {
		change(&o)
	}
	return o
}

// lenient accepts fields that a newer agent may add: the handler checks the body, not the
// schema.
func lenient(o *huma.Operation) { o.SkipValidateBody = true }

// add registers a route with typed input and output.
func add[I, O any](s *Server, role api.Role, o huma.Operation, handle func(context.Context, *I) (*O, error)) {
	s.rule(role, &o)
	// readBody has read the body and checked its size.
	o.MaxBodyBytes, o.BodyReadTimeout = -1, -1
	huma.Register(s.document(o.Path), o, func(ctx context.Context, in *I) (*O, error) {
		if o.Method != http.MethodGet { // the body may have taken long
			if err := s.stillAllowed(ctx); err != nil {
				return nil, s.asProblem(err)
			}
		}
		if read, ok := any(in).(interface{ read() ReadParams }); ok {
			if err := s.fresh(ctx, read.read()); err != nil {
				return nil, s.asProblem(err)
			}
		}
		out, err := handle(ctx, in)
		if err != nil {
			return nil, s.asProblem(err)
		}
		return out, nil
	})
}

// raw registers a route that reads the request body or writes the response itself.
func raw(s *Server, role api.Role, o huma.Operation, handle func(http.ResponseWriter, *http.Request) error) {
	s.rule(role, &o)
	described := o
	described.Path = strings.Replace(o.Path, "...}", "}", 1) // of a parameter with slashes
	s.rules[o.Method+" "+described.Path] = role
	s.document(o.Path).OpenAPI().AddOperation(&described)
	s.mux.HandleFunc(o.Method+" "+o.Path, func(w http.ResponseWriter, r *http.Request) {
		if err := handle(w, r); err != nil {
			s.writeError(w, r, err)
		}
	})
}

// rule records the role that a route requires, and describes it.
func (s *Server) rule(role api.Role, o *huma.Operation) {
	s.rules[o.Method+" "+o.Path] = role
	if role != auth.Public {
		o.Security = []map[string][]string{{"token": {}}}
		o.Description += "\n\nRequires the role " + string(role) + "."
	}
}

// ReadParams are the parameters of every read. A handler whose input embeds them runs once the state is
// recent enough. It is exported because huma ignores embedded types that are not.
type ReadParams struct {
	Stale string `query:"stale" doc:"let this server respond from its own state, which may be outdated; by default the leader responds" example:"true"`
	Index uint64 `query:"index" doc:"wait until the state has reached this index, for example the index of your own write"`
}

func (p ReadParams) read() ReadParams { return p }

type staleKey struct{}

// indexWait limits the wait for an index.
const indexWait = 10 * time.Second

// fresh returns once the state is recent enough for a read.
func (s *Server) fresh(ctx context.Context, p ReadParams) error {
	if ctx.Value(staleKey{}) == nil && ctx.Value(caughtUpKey{}) == nil {
		if err := s.Raft.ConsistentRead(ctx); err != nil {
			return err
		}
	}
	newest := s.view(ctx).Index()
	if p.Index <= newest {
		return nil
	}
	if s.Raft.IsLeader() { // nothing later has been acknowledged
		return problem.Field("index", "is %d, but the newest index is %d", p.Index, newest)
	}
	ctx, cancel := context.WithTimeout(ctx, indexWait)
	defer cancel()
	if err := s.Raft.WaitIndex(ctx, p.Index); err != nil {
		return problem.Unavailable("this server has not reached index %d yet", p.Index)
	}
	return nil
}

// list is one page of a listing.
type list[T any] struct {
	Items []T    `json:"items"`
	Next  string `json:"next,omitempty" doc:"cursor of the next page; absent on the last page"`
}

type listOut[T any] struct{ Body list[T] }

func listed[T any](items []T) *listOut[T] {
	if items == nil {
		items = []T{}
	}
	return &listOut[T]{Body: list[T]{Items: items}}
}

type one[T any] struct{ Body T }

// respond turns the result of a rule into that of a handler.
func respond[T any](body T, err error) (*one[T], error) { return &one[T]{body}, err }

type readIn struct{ ReadParams }

type readID struct {
	ReadParams
	ID string `path:"id" maxLength:"256"`
}

// may documents statuses that an operation answers with besides those that all operations have.
func may(statuses ...int) func(*huma.Operation) {
	return func(o *huma.Operation) { o.Errors = append(o.Errors, statuses...) }
}
