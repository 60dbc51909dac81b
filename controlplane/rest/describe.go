package rest

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/auth"
	"github.com/tunemesh/tunemesh/controlplane/problem"
)

// Paths of the OpenAPI documents.
const (
	pathDocument         = "/openapi.json"
	pathInternalDocument = "/openapi-internal.json"
)

func init() {
	huma.DefaultArrayNullable = false
	// Otherwise a second spelling of a name reaches the handler without being checked.
	huma.ValidateStrictCasing = true
}

func (s *Server) apiConfig(title string) huma.Config {
	c := huma.DefaultConfig(title, s.Version.Version)
	c.Info.Description = "Fine-tune language models on your own machines. Errors are problem documents (RFC 9457)."
	c.DocsPath, c.SchemasPath, c.OpenAPIPath = "", "", ""
	c.CreateHooks = nil // no $schema links in responses
	c.AllowAdditionalPropertiesByDefault = true
	c.Transformers = []huma.Transformer{s.fromHuma, tagged}
	c.Components.SecuritySchemes = map[string]*huma.SecurityScheme{"token": {Type: "http", Scheme: "bearer"}}
	registerEnums(c.Components.Schemas)
	return c
}

// document returns the API that a path belongs to.
func (s *Server) document(path string) huma.API {
	if strings.HasPrefix(path, "/agent/") || strings.HasPrefix(path, "/peer/") {
		return s.internal
	}
	return s.api
}

// describe completes both OpenAPI documents and serves them. Call it after all routes are
// registered.
func (s *Server) describe() {
	s.queries = map[string][]string{}
	for path, a := range map[string]huma.API{pathDocument: s.api, pathInternalDocument: s.internal} {
		doc := a.OpenAPI()
		schemas := doc.Components.Schemas
		schemas.Schema(reflect.TypeFor[api.Event](), true, "Event")
		problems := &huma.MediaType{Schema: schemas.Schema(reflect.TypeFor[api.Problem](), true, "Problem")}
		for route, item := range doc.Paths {
			for _, o := range []*huma.Operation{item.Get, item.Put, item.Post, item.Patch, item.Delete} {
				if o == nil {
					continue
				}
				pattern := o.Method + " " + route
				describeSorts(o)
				s.describeResponses(o, s.rules[pattern], problems)
				if a == s.api {
					s.queries[pattern] = queryNames(o)
					refuseUnknownFields(schemas, o)
				}
			}
		}
		delete(schemas.Map(), "ErrorModel")
		delete(schemas.Map(), "ErrorDetail")
		document := sync.OnceValues(func() ([]byte, error) { return finished(doc) }) // few ever ask for it
		s.public(path, func(w http.ResponseWriter, r *http.Request) {
			data, err := document()
			if err != nil {
				s.writeError(w, r, fmt.Errorf("rest: describe the API: %w", err))
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write(data)
		})
	}
}

// describeResponses adds every status that a route may return.
func (s *Server) describeResponses(o *huma.Operation, need api.Role, problems *huma.MediaType) {
	if o.Responses == nil {
		o.Responses = map[string]*huma.Response{}
	}
	maps.DeleteFunc(o.Responses, func(status string, _ *huma.Response) bool { return status == "default" || status >= "400" })
	if created := o.Responses["201"]; created != nil && o.Responses["200"] == nil && o.Method != http.MethodGet {
		again := *created
		again.Description = "It existed already"
		o.Responses["200"] = &again
	}
	statuses := append([]int{http.StatusUnprocessableEntity, http.StatusTooManyRequests,
		http.StatusInternalServerError, http.StatusServiceUnavailable}, o.Errors...)
	if need != auth.Public {
		statuses = append(statuses, http.StatusUnauthorized, http.StatusForbidden)
	}
	if strings.Contains(o.Path, "{") {
		statuses = append(statuses, http.StatusNotFound)
	}
	if o.Method != http.MethodGet {
		statuses = append(statuses, http.StatusForbidden, http.StatusConflict)
	}
	if slices.ContainsFunc(o.Parameters, func(p *huma.Param) bool { return p.Name == "If-Match" }) {
		statuses = append(statuses, http.StatusPreconditionFailed)
	}
	if o.RequestBody != nil {
		if media := o.RequestBody.Content["application/json"]; media != nil && examples[o.OperationID] != "" {
			media.Example = json.RawMessage(examples[o.OperationID])
		}
		statuses = append(statuses, http.StatusBadRequest, http.StatusRequestTimeout,
			http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType)
	}
	content := map[string]*huma.MediaType{problem.ContentType: problems}
	if others, ok := o.Metadata[metaErrors].(*huma.MediaType); ok {
		content["application/json"] = others
	}
	for _, status := range statuses {
		o.Responses[strconv.Itoa(status)] = &huma.Response{Description: http.StatusText(status), Content: content}
	}
}

// metaErrors is where an operation describes errors that do not come from this server.
const metaErrors = "errors"

// examples of requests, by operation. The others have an example for each field.
var examples = map[string]string{
	"submit-job":              `{"name":"support tickets","dataset_id":"ds_3f2a9c41d07b8e65","config":{"training":{"epochs":3}}}`,
	"plan-job":                `{"dataset_id":"ds_3f2a9c41d07b8e65","config":{"training":{"epochs":3}}}`,
	"cancel-job":              `{"reason":"the data were wrong"}`,
	"create-token":            `{"role":"node","name":"workstations","ttl":"24h","max_uses":5}`,
	"change-node":             `{"drain":true}`,
	"change-cluster-settings": `{"retention":{"days":90}}`,
}

// finished returns a document as JSON, with the schemas that huma cannot derive from Go types.
// They are only for readers: the handlers check these fields and explain what is wrong.
func finished(doc *huma.OpenAPI) ([]byte, error) {
	data, err := doc.MarshalJSON()
	if err != nil {
		return nil, err
	}
	var out map[string]any
	if err := json.Unmarshal(data, &out); err != nil {
		return nil, err
	}
	schemas := out["components"].(map[string]any)["schemas"].(map[string]any)
	var outputs map[string]any
	if err := json.Unmarshal(stageOutputs, &outputs); err != nil {
		return nil, fmt.Errorf("schema of the stages' outputs: %w", err)
	}
	raw := map[string]string{"config": "JobConfig", "config_patch": "JobConfig", "output": "StageOutput"}
	used := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(schemas)) {
		schema := schemas[name].(map[string]any)
		if schema["additionalProperties"] == true {
			delete(schema, "additionalProperties") // the default
		}
		properties, _ := schema["properties"].(map[string]any)
		if name == "Job" || name == "JobDetail" { // only a JobSpec may lack the id
			required, _ := schema["required"].([]any)
			schema["required"] = append(required, "id")
		}
		if p, ok := properties["fields"].(map[string]any); ok && p["type"] == nil {
			p["type"], p["additionalProperties"] = "object", true
		}
		for field, ref := range raw {
			if p, ok := properties[field].(map[string]any); ok && p["type"] == nil && p["$ref"] == nil {
				p["$ref"] = "#/components/schemas/" + ref
				used[ref] = true
			}
		}
	}
	if used["JobConfig"] {
		config := contract.Schema()
		config["description"] = "Settings of the stages. If the pipeline has custom stages, other keys are passed on to them."
		schemas["JobConfig"] = config
	}
	if used["StageOutput"] {
		schemas["StageOutput"] = map[string]any{"type": "object",
			"description": "What a stage has found out, under the name of its kind. Custom stages choose their own keys.", "properties": outputs}
	}
	return json.Marshal(out)
}

// stageOutputs has the schema of each kind's output. It is generated from the code of the stages:
// TUNEMESH_UPDATE=1 go test ./test/rules
//
//go:embed outputs.json
var stageOutputs []byte
