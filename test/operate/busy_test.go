//go:build linux

package operate

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tunemesh/tunemesh/api"
)

// scan is a program that keeps the disk busy. Of every $2 milliseconds, the processes that match $1 wait
// for $3. They are stopped by a signal, which looks the same to everybody else and needs no busy disk.
// The clock sets the rhythm, so that processes on several hosts wait at the same time.
const scan = `#!/bin/bash
trap 'pkill -CONT -f "$1"; exit' TERM
while true; do
  at=$(($(date +%s%3N) % $2))
  signal=CONT left=$(($2 - at))
  if ((at < $3)); then signal=STOP left=$(($3 - at)); fi
  pkill -$signal -f "$1"
  left=$((left < 300 ? left : 300)) # for processes that are new
  sleep "0.$(printf %03d $left)" &
  wait $!
done
`

// scans starts a virus scanner on hosts. It holds up a program there, whose name is a regular expression
// that does not match itself. It returns the name of its service.
func (l *lab) scans(program string, every, pause time.Duration, hosts ...string) string {
	for _, host := range hosts {
		l.write(l.path(host, "etc/virus-scan"), scan)
		l.service(host, "virus-scan", "root", "/", "",
			fmt.Sprintf("bash /etc/virus-scan %s %d %d", program, every.Milliseconds(), pause.Milliseconds()))
		l.t.Cleanup(func() { _, _ = l.try("ssh " + host + " sudo systemctl stop virus-scan") })
	}
	return "virus-scan"
}

// electionsRepeat holds up two of three servers at the same time, so that the third has no majority.
func electionsRepeat(l *lab) map[string][]string {
	program := l.scans("[t]unemesh.controlplane", 10*time.Second, 4*time.Second, "s2", "s3")
	return map[string][]string{"SERVER": {"s2", "s3"}, "PROGRAM": {program}}
}

// eventsLag holds up Redis for a minute at a time, while a stage prints a line each second.
func eventsLag(l *lab) map[string][]string {
	l.custom("for i in $(seq 300); do echo line $i; sleep 1; done")
	return map[string][]string{"REDIS": {"redis.lab"}, "PROGRAM": {l.scans("[r]edis-server", 80*time.Second, time.Minute, "redis.lab")}}
}

// trainingStalls leaves a tenth of the time to a training run that has lasted long enough to know its usual
// speed.
func trainingStalls(l *lab) map[string][]string {
	job := l.submit(" --set training.max_steps=5000")
	l.t.Cleanup(func() { _, _ = l.try("tunemesh job cancel " + job) })
	node := l.hostOf(job, api.KindTraining)
	time.Sleep(time.Minute)
	return map[string][]string{"JOB": {job}, "NODE": {node},
		"PROGRAM": {l.scans("[t]unemesh.trainer", time.Second, 900*time.Millisecond, node)}}
}

// custom submits a job with a stage that runs a shell command.
func (l *lab) custom(command string) (job string) {
	l.t.Helper()
	pipeline := api.Pipeline{
		Stages: []api.StageSpec{{Name: "custom", Command: []string{"sh", "-c", command + "; cp /var/lib/shared/result.json $TUNEMESH_RESULT"}}}}
	l.write(l.path(desk, "home/custom.json"), string(must(json.Marshal(pipeline))))
	return l.submit(" --pipeline custom.json")
}

// hostOf waits until a stage of a job runs, and returns the name of its node.
func (l *lab) hostOf(job, stage string) (node string) {
	l.t.Helper()
	l.eventually("the stage "+stage+" of "+job+" runs", 2*time.Minute, func() error {
		out, err := l.try("tunemesh job show --json " + job)
		if err != nil {
			return err
		}
		var found api.JobDetail
		l.must(json.Unmarshal([]byte(out), &found))
		for _, s := range found.Stages {
			if s.Name == stage && s.State == api.StageRunning {
				nodes := l.status().Nodes
				node = nodes[slices.IndexFunc(nodes, func(n api.NodeSummary) bool { return n.ID == s.NodeID })].Name
				return nil
			}
		}
		return errors.New(out)
	})
	return node
}
