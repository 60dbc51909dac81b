package api

// PlanRequest is a job to plan. Its dataset is optional.
//
//	POST /api/v1/plans
type PlanRequest struct {
	JobSpec
	// Data describes data that are not uploaded yet.
	Data *PlanData `json:"data,omitempty"`
}

// PlanData is the size of a dataset. Without samples and tokens, they are estimated from the bytes.
type PlanData struct {
	Samples int64  `json:"samples,omitempty" minimum:"0"`
	Tokens  int64  `json:"tokens,omitempty" minimum:"0" doc:"of all samples, as tokenized for the base model"`
	Bytes   int64  `json:"bytes,omitempty" minimum:"0" doc:"size of the file"`
	Task    string `json:"task,omitempty" doc:"the task that was found in the data, if the config does not name one"`
}

// PlanTime is the expected duration of a training run.
type PlanTime struct {
	Seconds      float64 `json:"seconds"`
	AtLeast      float64 `json:"at_least" doc:"the duration is very likely between at_least and at_most seconds"`
	AtMost       float64 `json:"at_most"`
	Tokens       int64   `json:"tokens" doc:"tokens of all epochs"`
	TokensPerSec float64 `json:"tokens_per_sec"`
	Node         string  `json:"node_name" doc:"node that the estimate is for"`
	MeasuredBy   string  `json:"measured_by,omitempty" doc:"job that measured the speed; absent if it is estimated from the hardware"`
	Basis        string  `json:"basis" doc:"where the speed comes from"`
	GPUHours     float64 `json:"gpu_hours,omitempty" doc:"what the training costs: its hours times its GPUs; absent without a GPU"`
}

// JobPlan describes what a job would do if it were submitted: the automatic settings with their
// reasons, and the memory and time that its training stages need.
type JobPlan struct {
	Model    string        `json:"model,omitempty"`
	Policies []PlanSetting `json:"policies,omitempty" doc:"settings that the cluster makes for every job"`
	Stages   []StagePlan   `json:"stages" doc:"the training stages"`
}

// StagePlan is the plan of one stage.
type StagePlan struct {
	Stage       string        `json:"stage"`
	Engine      string        `json:"engine" example:"peft"`
	Settings    []PlanSetting `json:"settings"`
	MemoryBytes int64         `json:"memory_bytes,omitempty" doc:"estimated peak memory, which the stage reserves on the node or on each GPU"`
	Memory      []PlanPart    `json:"memory,omitempty" doc:"how memory_bytes is used"`
	Time        *PlanTime     `json:"time,omitempty" doc:"expected duration; absent if the size of the data is unknown"`
	Nodes       []PlanNode    `json:"nodes" doc:"every node, and whether it meets the requirements of the stage apart from memory"`
	Waits       string        `json:"waits,omitempty" doc:"why the stage would have to wait; absent if a node could run it"`
}

// PlanNode tells whether a node could run a stage.
type PlanNode struct {
	Node   string `json:"node_name" example:"ws-anna"`
	CanRun bool   `json:"can_run"`
	Reason string `json:"reason" doc:"the hardware that the stage would use, or why the node cannot run it" example:"not installed; run tunemesh engine install peft"`
}

// PlanSetting is a setting that was chosen automatically.
type PlanSetting struct {
	Field  string `json:"field" example:"training.batch_size"`
	Value  string `json:"value" example:"8"`
	Reason string `json:"reason"`
}

// PlanPart is one use of memory.
type PlanPart struct {
	Name  string `json:"name" example:"activations"`
	Bytes int64  `json:"bytes"`
}
