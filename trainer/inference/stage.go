package inference

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/tunemesh/tunemesh/api/contract"
	"github.com/tunemesh/tunemesh/trainer/lm/memory"
	"github.com/tunemesh/tunemesh/trainer/tuned"
)

// Stage serves the job's model until it is stopped, or until it is idle for too long. If an earlier
// stage or another job has trained the model, it serves the tuned model. It serves the agent in OpenAI's
// format. If the config names a key, it also serves gRPC, and reports the address in an event.
func Stage(ctx context.Context, in contract.Input, emit *contract.Emitter) (contract.Result, error) {
	config, err := contract.ParseConfig(in.Config, false)
	if err != nil {
		return contract.Result{}, err
	}
	config = config.WithDefaults()
	files, err := tuned.Find(in)
	if err != nil && config.Inference.Job != "" {
		return contract.Result{}, &contract.Error{Class: contract.ClassBadInput, Code: "NO_TUNED_MODEL", Field: "inference.job",
			Message: fmt.Sprintf("job %s has no tuned model: it may have been deleted", config.Inference.Job), Hint: "serve another model"}
	}
	if err != nil {
		base, baseErr := in.Dir(contract.ModelInputs, "")
		if baseErr != nil {
			return contract.Result{}, baseErr
		}
		files = tuned.Files{Base: base}
	}
	name := cmp.Or(config.Inference.Job, config.Model)
	all := []namedFiles{{name, files}}
	if config.Inference.WithBase && (files.Adapter != "" || files.Full != "") {
		all = append(all, namedFiles{config.Model, tuned.Files{Base: files.Base}})
	}
	models, err := loadAll(all, config, in.Devices.MemoryBytes, emit)
	defer func() {
		for _, l := range models {
			l.Close()
		}
	}()
	if err != nil {
		return contract.Result{}, err
	}
	if config.Inference.KeySHA256 == "" {
		return contract.Result{}, serveAll(ctx, in, config, models, nil, emit)
	}
	listener, err := net.Listen("tcp", config.Inference.Address)
	if err != nil {
		return contract.Result{}, &contract.Error{Class: contract.ClassResources, Code: "ADDRESS_IN_USE", Field: "inference.address",
			Message: fmt.Sprintf("cannot listen: %v", err), Hint: "use port 0 for any free port; an event of the stage has the address"}
	}
	return contract.Result{}, serveAll(ctx, in, config, models, listener, emit)
}

// namedFiles are the files of a model to serve under a name.
type namedFiles struct {
	name  string
	files tuned.Files
}

// loadAll loads the models. It returns those that it has loaded, even if there is also an error.
// Together they take at most the memory that is reserved for the stage.
func loadAll(all []namedFiles, config contract.Config, reserved int64, emit *contract.Emitter) ([]*Loaded, error) {
	free := memory.FreeMemory()
	if reserved > 0 && (free == 0 || reserved < free) {
		free = reserved
	}
	var models []*Loaded
	for _, m := range all {
		choice, err := ChoosePrecision(m.files, config.Inference.Precision, config.Inference.Concurrent, free/int64(len(all)))
		if err != nil {
			return models, err
		}
		emit.Info("inference."+choice.String(), map[string]any{"field": "inference.precision",
			"value": choice.Name, "weight_bytes": choice.WeightBytes, "request_bytes": choice.RequestBytes})
		l, err := Load(m.name, m.files, config.Template, choice)
		if err != nil {
			return models, err
		}
		if len(models) > 0 {
			l.AskLike(models[0])
		}
		models = append(models, l)
	}
	return models, nil
}

// serveAll serves the models to the agent, and the first one over gRPC unless listener is nil.
func serveAll(ctx context.Context, in contract.Input, config contract.Config,
	models []*Loaded, listener net.Listener, emit *contract.Emitter) error {
	var servers []*Server
	for _, l := range models {
		servers = append(servers, NewServer(l, Limits{Concurrent: config.Inference.Concurrent}))
	}
	loaded := map[string]any{"model": models[0].Name, "tuned": models[0].Tuned, "load_seconds": models[0].Took.Seconds()}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	served := make(chan error, 1)
	if listener == nil {
		emit.Info("the model is loaded; it has no gRPC port, because inference.key_sha256 is not set", loaded)
		served <- nil
	} else {
		address := reachable(listener.Addr())
		loaded["address"] = address
		emit.Info("serving at "+address, loaded)
		go func() {
			defer cancel()
			served <- servers[0].Serve(listener, config.Inference.KeySHA256)
		}()
	}
	ended := serveChat(ctx, in.ScratchDir, time.Duration(config.Inference.IdleMinutes)*time.Minute, servers)
	for _, s := range servers {
		s.Stop()
	}
	err := <-served
	if err == nil && ended == nil {
		emit.Info(fmt.Sprintf("no request for %d minutes: the stage ends", config.Inference.IdleMinutes), nil)
	}
	return cmp.Or(err, ended)
}

// reachable returns the address for clients. It replaces a wildcard address by the host name.
func reachable(a net.Addr) string {
	host, port, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		if name, err := os.Hostname(); err == nil && name != "" {
			host = name
		}
	}
	return net.JoinHostPort(host, port)
}
