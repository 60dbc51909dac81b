package rest_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tunemesh/tunemesh/api"
	"github.com/tunemesh/tunemesh/api/client"
	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/controlplane/state"
)

// small registers a small model with a valid config.json.
func (m *mesh) small(t *testing.T, name string) {
	t.Helper()
	config := []byte(`{"hidden_size":64,"intermediate_size":128,"num_hidden_layers":2,"num_attention_heads":4,"num_key_value_heads":2,"vocab_size":500,"max_position_embeddings":128,"torch_dtype":"float32"}`)
	a, err := m.store.PutBytes(t.Context(), api.BucketModels, "base/"+name+"/config.json", config)
	if err != nil {
		t.Fatal(err)
	}
	a.Name = "config.json"
	if _, err := m.node.Apply(t.Context(),
		state.CreateModel{Model: api.Model{Name: name, Architecture: "LlamaForCausalLM", SHA256: name, Files: []api.Artifact{a}}}); err != nil {
		t.Fatal(err)
	}
}

// training submits a job with a single training stage.
func training(t *testing.T, user *client.Client, dataset, config string) api.JobDetail {
	t.Helper()
	j, err := user.SubmitJob(t.Context(), trainingSpec(dataset, config))
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func trainingSpec(dataset, config string) api.JobSpec {
	return api.JobSpec{DatasetID: dataset, Config: json.RawMessage(config),
		Pipeline: &api.Pipeline{Stages: []api.StageSpec{{Name: "training"}}}}
}

// trained runs a job's training as a node would, with the given files as its artifacts.
func trained(t *testing.T, agent *client.Client, index uint64, files map[string]string) uint64 {
	t.Helper()
	set := wantWork(t, agent, index, 1)
	fence := set.Attempts[0].Fence
	report := api.AttemptReport{State: api.AttemptSucceeded, Output: json.RawMessage(`{}`), Artifacts: put(t, agent, fence, "", files)}
	if err := agent.ReportAttempt(t.Context(), fence, report); err != nil {
		t.Fatal(err)
	}
	return wantWork(t, agent, set.Index, 0).Index
}

const adapterConfig = `{"peft_type":"LORA","r":3,"lora_alpha":5,"use_rslora":true,"target_modules":["v_proj","q_proj"]}`

// A job with init_adapter gets the files of that adapter as inputs, and its plan lists the
// settings that it takes over.
func TestAJobWithInitAdapterGetsTheAdaptersFiles(t *testing.T) {
	m := newMesh(t)
	m.small(t, "small")
	user, agent := m.client(api.RoleUser), m.client(api.RoleNode)
	d := upload(t, user, "t.csv", "text,label\na,b\n")
	join(t, agent)
	first := training(t, user, d.ID, `{"model":"small"}`)
	files := map[string]string{"adapter/adapter_config.json": adapterConfig, "adapter/adapter_model.safetensors": "weights", "log.json": "{}"}
	index := trained(t, agent, 0, files)

	config := fmt.Sprintf(`{"model":"small","training":{"init_adapter":%q}}`, first.ID)
	p, err := user.PlanJob(t.Context(), api.PlanRequest{JobSpec: trainingSpec("", config)})
	if err != nil {
		t.Fatal(err)
	}
	told := map[string]string{}
	for _, s := range p.Stages[0].Settings {
		told[s.Field] = s.Value
	}
	for field, want := range map[string]string{"training.init_adapter": first.ID, "training.rank": "3",
		"training.alpha": "5", "training.use_rslora": "true", "training.target_modules": "q_proj,v_proj"} {
		if told[field] != want {
			t.Errorf("the plan says %s is %q, want %q", field, told[field], want)
		}
	}

	training(t, user, d.ID, config)
	a := wantWork(t, agent, index, 1).Attempts[0]
	var got []string
	for _, in := range a.Inputs {
		if in.Stage != contract.AdapterInputs {
			continue
		}
		var data strings.Builder
		if err := agent.Download(t.Context(), in.Artifact, &data); err != nil || data.String() != files[in.Name] {
			t.Errorf("%s holds %q, %v", in.Name, data.String(), err)
		}
		got = append(got, in.Name)
	}
	if want := []string{"adapter/adapter_config.json", "adapter/adapter_model.safetensors"}; !slices.Equal(got, want) {
		t.Errorf("the training is given %v, want %v", got, want)
	}
}
