//lint:file-ignore SA1019 Grafana 10 and 11 read only this schema; its successor needs Grafana 12

package main

import (
	"encoding/json"
	"fmt"

	"github.com/grafana/grafana-foundation-sdk/go/dashboard"
)

// dashboards returns the JSON of all dashboards by file name.
func dashboards() (map[string][]byte, error) {
	files := map[string][]byte{}
	for name, b := range map[string]*dashboard.DashboardBuilder{
		"fleet": fleet(), "job": job(), "gpus": gpus(), "controlplane": controlPlane(), "queue": queue(),
	} {
		d, err := b.Build()
		if err != nil {
			return nil, fmt.Errorf("grafana: dashboard %s: %w", name, err)
		}
		data, err := json.MarshalIndent(d, "", "  ")
		if err != nil {
			return nil, fmt.Errorf("grafana: dashboard %s: %w", name, err)
		}
		files[name+".json"] = append(data, '\n')
	}
	return files, nil
}

func fleet() *dashboard.DashboardBuilder {
	return board("tunemesh-fleet", "Tunemesh / Fleet", "Nodes, their load and their free resources.").
		WithPanel(figure("Nodes alive", "Nodes with a valid lease.", "short", series{`max(nodes{status="alive"})`, "alive"})).
		WithPanel(figure("Nodes disconnected", "Nodes whose lease has expired.",
			"short", series{`max(nodes{status="disconnected"})`, "disconnected"})).
		WithPanel(figure("Nodes draining", "Nodes that get no new attempts.", "short", series{`max(nodes_draining)`, "draining"})).
		WithPanel(figure("Attempts running", "Attempts that are placed and have not ended.",
			"short", series{`sum(max by (queue) (attempts_running))`, "running"})).
		WithPanel(graph("CPU usage", "Share of the cores in use.", "percentunit", half, series{`node_cpu_busy_ratio`, "{{instance}}"})).
		WithPanel(graph("Memory available", "Memory that can be used without swapping.",
			"bytes", half, series{`node_memory_available_bytes`, "{{instance}}"})).
		WithPanel(graph("Disk free", "On the disk for checkpoints, cache and spool.",
			"bytes", half, series{`node_disk_free_bytes`, "{{instance}}"})).
		WithPanel(graph("Heartbeat age", "Time since the control plane last acknowledged a heartbeat.",
			"s", half, series{`agent_heartbeat_age_seconds`, "{{instance}}"})).
		WithPanel(graph("Attempts by node", "Running attempts by kind of stage.", "short", half,
			series{`sum by (instance, queue) (agent_attempts_running)`, "{{instance}} {{queue}}"})).
		WithPanel(graph("Expired leases", "Leases of nodes that expired, and attempts that were lost with them.", "short", half,
			series{`sum(increase(lease_expiries_total[5m]))`, "leases"}, series{`sum(increase(attempts_lost_total[5m]))`, "attempts lost"})).
		WithPanel(graph("Spool", "Event lines stored by the agents, and those not acknowledged yet.", "bytes", half,
			series{`spool_bytes`, "{{instance}}"}, series{`spool_pending_bytes`, "{{instance}} not acknowledged"})).
		WithPanel(graph("Cache", "Inputs found in a node's cache, and inputs that it had to download.", "short", half,
			series{`rate(cache_hits_total[5m])`, "{{instance}} hits/s"}, series{`rate(cache_misses_total[5m])`, "{{instance}} misses/s"}))
}

func job() *dashboard.DashboardBuilder {
	return board("tunemesh-job", "Tunemesh / Job", "The training of one or more jobs.").
		WithVariable(choice("job", "Job", "training_loss, job_id")).
		WithPanel(graph("Loss", "Latest training loss of each epoch.", "short", wide,
			series{`max by (job_id, epoch) (training_loss{job_id=~"$job"})`, "{{job_id}} epoch {{epoch}}"})).
		WithPanel(graph("Throughput", "Samples per second.", "short", third,
			series{`max by (job_id) (training_throughput_samples_per_sec{job_id=~"$job"})`, "{{job_id}}"})).
		WithPanel(graph("Step", "Completed optimizer steps.", "short", third,
			series{`max by (job_id) (training_step{job_id=~"$job"})`, "{{job_id}}"})).
		WithPanel(graph("Steps per minute", "Zero means that the training has stalled.", "short",
			third, series{`max by (job_id) (60 * deriv(training_step{job_id=~"$job"}[2m]))`, "{{job_id}}"})).
		WithPanel(graph("Problems", "NaN loss, exploding or flat loss, collapsed throughput, stalled steps.",
			"short", wide, series{`max by (job_id, code) (training_divergence{job_id=~"$job"})`, "{{job_id}} {{code}}"}))
}

func gpus() *dashboard.DashboardBuilder {
	return board("tunemesh-gpus", "Tunemesh / GPUs", "All GPUs of the mesh, as measured by the agents.").
		WithVariable(choice("node", "Node", "gpu_utilization_percent, instance")).
		WithPanel(graph("Utilization", "Share of the time in which the GPU was busy.", "percent",
			wide, series{`gpu_utilization_percent{instance=~"$node"}`, "{{instance}} GPU {{gpu_id}}"})).
		WithPanel(graph("Memory in use", "", "bytes", half, series{`gpu_memory_used_bytes{instance=~"$node"}`, "{{instance}} GPU {{gpu_id}}"})).
		WithPanel(graph("Temperature", "Most GPUs slow down near 90 degrees Celsius.", "celsius",
			half, series{`gpu_temperature_celsius{instance=~"$node"}`, "{{instance}} GPU {{gpu_id}}"}))
}

func controlPlane() *dashboard.DashboardBuilder {
	return board("tunemesh-controlplane", "Tunemesh / Control plane", "API, Raft, event log and object store.").
		WithPanel(figure("Leaders", "Must be 1.", "short", series{`sum(raft_leader)`, "leaders"})).
		WithPanel(figure("Voters", "Servers with a vote in elections.", "short", series{`max(raft_voters)`, "voters"})).
		WithPanel(figure("Term", "Rises with every election.", "short", series{`max(raft_term)`, "term"})).
		WithPanel(figure("Redis clients", "Connections to the Redis of the event log.",
			"short", series{`max(redis_connected_clients)`, "clients"})).
		WithPanel(graph("Requests", "API requests by route and status.", "reqps", half,
			series{`sum by (endpoint, status) (rate(api_requests_total[5m]))`, "{{endpoint}} {{status}}"})).
		WithPanel(graph("Latency, 95th percentile", "Without streams, long polls and uploads.", "s", half,
			series{`histogram_quantile(0.95, sum by (endpoint, le) (rate(api_request_duration_seconds_bucket[5m])))`, "{{endpoint}}"})).
		WithPanel(graph("Raft: entries applied", "A server with fewer entries than the others is slow or disconnected.",
			"short", half, series{`rate(raft_applied_index[1m])`, "{{instance}}"})).
		WithPanel(graph("Raft: last contact", "Time since a server last heard from the leader.",
			"s", half, series{`raft_last_contact_seconds`, "{{instance}}"})).
		WithPanel(graph("Events", "Event lines sent by agents, by level.", "cps", half,
			series{`sum by (level) (rate(events_received_total[1m]))`, "{{level}}"})).
		WithPanel(graph("Event lag", "Time between the writing of a line and its arrival in the event log.", "s", half,
			series{`histogram_quantile(0.5, sum by (le) (rate(event_lag_seconds_bucket[5m])))`, "median"},
			series{`histogram_quantile(0.99, sum by (le) (rate(event_lag_seconds_bucket[5m])))`, "99th percentile"})).
		WithPanel(graph("Event streams", "Clients that follow the events of a job.", "short", half, series{`api_event_streams`, "{{instance}}"})).
		WithPanel(graph("Object store size", "Size of each bucket.", "bytes",
			half, series{`max by (bucket) (minio_bucket_usage_bytes)`, "{{bucket}}"})).
		WithPanel(graph("Objects", "Number of objects in each bucket.", "short",
			half, series{`max by (bucket) (minio_bucket_objects_total)`, "{{bucket}}"})).
		WithPanel(graph("Server memory", "", "bytes", half, series{`process_resident_memory_bytes`, "{{instance}}"}))
}

func queue() *dashboard.DashboardBuilder {
	return board("tunemesh-queue", "Tunemesh / Queue", "Waiting stages, placements and durations.").
		WithPanel(graph("Queue depth", "Stages that are ready and wait for a node.",
			"short", half, series{`max by (queue) (queue_depth)`, "{{queue}}"})).
		WithPanel(graph("Longest wait", "Time since the oldest waiting stage became ready.",
			"s", half, series{`max by (queue) (queue_oldest_wait_seconds)`, "{{queue}}"})).
		WithPanel(graph("Placements", "Attempts placed per second, and placements refused because something had changed since planning.", "ops", half,
			series{`sum by (queue) (rate(scheduler_placements_total[5m]))`, "{{queue}}"},
			series{`sum(rate(scheduler_placements_refused_total[5m]))`, "refused"})).
		WithPanel(graph("Planning time, 99th percentile", "Time for one round of the scheduler.", "s", half,
			series{`histogram_quantile(0.99, sum by (le) (rate(scheduler_plan_duration_seconds_bucket[5m])))`, "plan"})).
		WithPanel(graph("Stage duration, 95th percentile", "Time from the start of an attempt to its end.", "s", half,
			series{`histogram_quantile(0.95, sum by (queue, le) (rate(stage_duration_seconds_bucket[1h])))`, "{{queue}}"})).
		WithPanel(graph("Outcomes", "Ended attempts by outcome.", "short", half,
			series{`sum by (outcome) (increase(stage_duration_seconds_count[1h]))`, "{{outcome}}"})).
		WithPanel(graph("Running", "Attempts that are placed and have not ended.", "short", half,
			series{`max by (queue) (attempts_running)`, "{{queue}}"}, series{`max(attempts_unknown)`, "node disconnected"})).
		WithPanel(graph("Dead letters", "Stages that have used up their attempts and need attention.",
			"short", half, series{`max(dead_letters)`, "dead letters"}))
}
