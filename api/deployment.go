package api

import (
	"encoding/json"
	"time"
)

// DeploymentState says whether a deployment accepts requests.
type DeploymentState string

// States of a deployment.
const (
	DeploymentStarting DeploymentState = "starting" // waits for a node, or loads the model
	DeploymentReady    DeploymentState = "ready"
	DeploymentStopped  DeploymentState = "stopped" // was idle or deleted
	DeploymentFailed   DeploymentState = "failed"
)

// DeploymentSpec asks for a model to be served.
//
//	POST /api/v1/deployments
type DeploymentSpec struct {
	Workspace string `json:"workspace,omitempty" doc:"workspace that the deployment belongs to, by default that of the job; absent for the workspace default" maxLength:"64"`
	Model     string `json:"model" doc:"name of a base model, or id of the job that tuned a model" example:"tunemesh-mini"`
	// WithBase matters only for a tuned model.
	WithBase    bool `json:"with_base,omitempty" doc:"also serve the base model of a tuned model, to compare them"`
	IdleMinutes int  `json:"idle_minutes,omitempty" doc:"stop after this many minutes without a request; 0 means 15" minimum:"0" maximum:"10080"`
}

// Deployment is a model that a node serves. It is a job whose only stage loads the model, so it is
// placed, limited and restarted like any other.
type Deployment struct {
	ID string `json:"id" doc:"also the id of its job"`
	DeploymentSpec
	Models    []string        `json:"models" doc:"names to use as model in requests; the first one is the default"`
	State     DeploymentState `json:"state" enum:"starting,ready,stopped,failed"`
	Reason    string          `json:"reason,omitempty" doc:"why it is not ready"`
	NodeID    string          `json:"node_id,omitempty"`
	Owner     Owner           `json:"owner,omitzero"`
	CreatedAt time.Time       `json:"created_at"`
}

// Serves reports whether a job is a deployment: its only stage serves a model.
func (s JobSpec) Serves() bool {
	return s.DatasetID == "" && s.Pipeline != nil && len(s.Pipeline.Stages) == 1 && s.Pipeline.Stages[0].Kind == KindInference
}

// ServingRequest is a request that the agent passes on to a stage that serves a model.
//
//	GET /agent/v1/attempts/{fence}/requests
type ServingRequest struct {
	ID   string          `json:"id"`
	Body json.RawMessage `json:"body"`
}

// The agent streams the response as the body of this request, with the status in the header
// ServingStatusHeader:
//
//	POST /agent/v1/attempts/{fence}/requests/{id}

// ServingStatusHeader has the HTTP status of a response that the agent passes on.
const ServingStatusHeader = "Tunemesh-Answer-Status"

// ChatRequest is the part of OpenAI's chat completion request that deployments understand.
//
//	POST /api/v1/deployments/{id}/chat/completions
type ChatRequest struct {
	Model       string        `json:"model,omitempty" doc:"one of the deployment's models; the first one by default"`
	Messages    []ChatMessage `json:"messages" minItems:"1"`
	MaxTokens   int           `json:"max_tokens,omitempty" doc:"maximum length of the answer; 256 by default"`
	Temperature float64       `json:"temperature,omitempty" doc:"0, the default, always takes the most likely token"`
	TopP        float64       `json:"top_p,omitempty"`
	Seed        int64         `json:"seed,omitempty"`
	Stop        []string      `json:"stop,omitempty"`
	Stream      bool          `json:"stream,omitempty" doc:"send the answer in pieces, as server-sent events"`
}

// ChatMessage is a message of a conversation.
type ChatMessage struct {
	Role    string `json:"role" enum:"system,user,assistant"`
	Content string `json:"content"`
}

// ChatCompletion is an answer in OpenAI's shape. In a stream, each piece is one with Delta instead of
// Message.
type ChatCompletion struct {
	ID      string       `json:"id"`
	Object  string       `json:"object" example:"chat.completion"`
	Created int64        `json:"created"`
	Model   string       `json:"model" doc:"the model that answered"`
	Choices []ChatChoice `json:"choices"`
	Usage   *ChatUsage   `json:"usage,omitempty"`
}

// ChatError is an error of the model, in OpenAI's shape. Errors of the mesh are problem documents.
type ChatError struct {
	Error struct {
		Message string `json:"message"`
		Type    string `json:"type,omitempty"`
		Code    int    `json:"code,omitempty"`
	} `json:"error"`
}

// ChatChoice is the only choice of an answer.
type ChatChoice struct {
	Index        int          `json:"index"`
	Message      *ChatMessage `json:"message,omitempty"`
	Delta        *ChatDelta   `json:"delta,omitempty"`
	FinishReason *string      `json:"finish_reason" doc:"stop or length; null while the answer continues"`
}

// ChatDelta is a piece of an answer.
type ChatDelta struct {
	Role    string `json:"role,omitempty"`
	Content string `json:"content,omitempty"`
}

// ChatUsage counts tokens.
type ChatUsage struct {
	PromptTokens     int `json:"prompt_tokens"`
	CompletionTokens int `json:"completion_tokens"`
	TotalTokens      int `json:"total_tokens"`
}
