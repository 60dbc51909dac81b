//go:build linux

package operate

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/tunemesh/tunemesh/controlplane/trust"
)

// fault is something that breaks, and the alert about it.
type fault struct {
	alert string
	how   string // for the report
	// causes breaks it and returns the values of the words in capitals in the runbook.
	causes func(*lab) map[string][]string
	// slow is set if the alert only ends minutes after the repair, while other things are broken.
	slow bool
}

// stops is a fault of a service that has stopped.
func stops(alert, service, word string, hosts ...string) fault {
	return fault{alert: alert, how: "stopping " + service + " on " + strings.Join(hosts, " and "), causes: func(l *lab) map[string][]string {
		for _, host := range hosts {
			l.run("ssh " + host + " sudo systemctl stop " + service)
		}
		return map[string][]string{"SERVER": {"s1"}, word: hosts}
	}}
}

// fills is a fault of a disk that is full of downloaded packages.
func fills(alert, word, host, size string) fault {
	return fault{alert: alert, how: "filling the disk of " + host, causes: func(l *lab) map[string][]string {
		l.run("ssh " + host + " sudo fallocate -l " + size + " /var/cache/apt/archives/linux-image.deb")
		return map[string][]string{word: {host}}
	}}
}

// blocks is a fault of a firewall that drops the port of the servers.
func blocks(alert, word, host, hook, rule string) fault {
	return fault{alert: alert, how: "a firewall on " + host, causes: func(l *lab) map[string][]string {
		l.run("ssh " + host + " 'sudo nft add table inet filter; sudo nft add chain inet filter " + hook +
			" \"{ type filter hook " + hook + " priority 0; }\"; sudo nft add rule inet filter " + hook + " " + rule + " drop'")
		return map[string][]string{word: {host}}
	}}
}

// floods is a fault of Redis while a stage prints 60 MB.
func floods(alert string) fault {
	return fault{alert: alert, how: "stopping redis-server while a stage prints 60 MB", causes: func(l *lab) map[string][]string {
		l.run("ssh redis.lab sudo systemctl stop redis-server")
		l.write(l.path(desk, "home/flood.json"), `{"stages":[{"name":"flood","command":["sh","-c","base64 -w 3000 /dev/zero | head -c 60000000; cp /var/lib/shared/result.json $TUNEMESH_RESULT"]}]}`)
		l.submit(" --pipeline flood.json")
		return map[string][]string{"REDIS": {"redis.lab"}}
	}}
}

// diverges is a fault of a training run with a learning rate that is much too high.
func diverges(alert, dataset, settings string) fault {
	return fault{alert: alert, how: "a learning rate of 1", slow: true, causes: func(l *lab) map[string][]string {
		l.t.Cleanup(func() { // nobody waits for the repeated training
			l.run("tunemesh job list --state pending,running --json | jq -r '.[].id' | xargs -r -n 1 tunemesh job cancel")
		})
		return map[string][]string{"JOB": {l.submitFor(dataset, " --set training.learning_rate=1"+settings)}}
	}}
}

var faults = []fault{
	// These need an idle node, or one that is always as fast. So they come before the training runs.
	{"TunemeshGPUHot", "a blocked fan, with a stand-in for the GPU", fanBlocked, false},
	{"TunemeshTrainingStalled", "a virus scanner on the node", trainingStalls, false},
	// The rate rises slowly, so the loss falls before it explodes.
	diverges("TunemeshLossDiverging", "things.csv", " --set training.warmup_ratio=0.9 --set training.epochs=200 --set training.max_grad_norm=0"),
	diverges("TunemeshLossNotANumber", "tickets.csv", " --set training.warmup_ratio=0.3 --set training.max_steps=100"),
	{"TunemeshElectionsRepeat", "a virus scanner on s2 and s3", electionsRepeat, false},
	{"TunemeshEventLag", "a virus scanner on the host of Redis", eventsLag, false},
	{"TunemeshAPIErrors", "stopping minio while a load balancer checks the servers", readinessFails, false},
	{"TunemeshAttemptsLost", "a node that loses power", powerLost, false},
	stops("TunemeshServerDown", "tunemesh-controlplane", "SERVER", "s2"),
	stops("TunemeshLeaderMissing", "tunemesh-controlplane", "SERVER", "s2", "s3"),
	blocks("TunemeshServerBehind", "SERVER", "s3", "input", "ip saddr != 10.0.0.10 tcp dport 7700"),
	blocks("TunemeshNodeUnheard", "NODE", "ws2", "output", "tcp dport 7700"),
	floods("TunemeshEventsNotShipped"),
	floods("TunemeshSpoolFull"),
	stops("TunemeshObjectStoreAway", "minio", "STORE", "minio.lab"),
	stops("TunemeshRedisAway", "redis-server", "REDIS", "redis.lab"),
	stops("TunemeshNodesSilent", "tunemesh-nodeagent", "NODE", "ws1"),
	fills("TunemeshServerDiskFilling", "SERVER", "s3", "365m"),
	fills("TunemeshNodeDiskFull", "NODE", "ws2", "700m"),
	{"TunemeshCertificateExpires", "an old certificate in a data folder that belongs to root", func(l *lab) map[string][]string {
		l.ageCertificate("s2")
		return map[string][]string{"SERVER": {"s2"}}
	}, false},
	{"TunemeshBackupOld", "a folder for backups that is no longer mounted", func(l *lab) map[string][]string {
		// Two missed backups are an alert, so it comes soon if backups are frequent.
		l.run("tunemesh backup schedule --every 5s --folder /var/lib/shared/backups")
		l.run("for s in s1 s2 s3; do ssh $s sudo umount /var/lib/shared; done")
		return map[string][]string{"SERVER": {"s1", "s2", "s3"}}
	}, false},
	{"TunemeshBucketGrows", "a checkpoint of 250 GB", func(l *lab) map[string][]string {
		// The first job has ended. Checkpoints of a running one may be replaced before they are counted.
		l.run(`ssh minio.lab 'truncate -s 250G "$(find /var/lib/minio/data/checkpoints -type f | sort | head -n 1)"'`)
		return nil
	}, false},
	{"TunemeshQueueStuck", "draining all nodes before a job starts", func(l *lab) map[string][]string {
		l.run("tunemesh node drain ws1; tunemesh node drain ws2")
		return map[string][]string{"NODE": {"ws1", "ws2"}, "JOB": {l.submit(short)}}
	}, false},
	{"TunemeshDeadLetters", "a network folder that is missing on the nodes of three jobs", func(l *lab) map[string][]string {
		l.run("ssh ws1 sudo umount /var/lib/shared; ssh ws2 sudo umount /var/lib/shared")
		l.write(l.path(desk, "home/corpus.json"), `{"stages":[{"name":"corpus","max_attempts":1,"command":["sh","-c","cp /var/lib/shared/result.json $TUNEMESH_RESULT"]}]}`)
		var jobs []string
		for range 3 {
			jobs = append(jobs, l.submit(" --pipeline corpus.json"))
		}
		return map[string][]string{"NODE": {"ws1", "ws2"}, "JOB": jobs}
	}, false},
}

// submit submits a job and returns its id.
func (l *lab) submit(flags string) string { return l.submitFor("tickets.csv", flags) }

func (l *lab) submitFor(dataset, flags string) string {
	l.t.Helper()
	var job struct{ ID string }
	l.must(json.Unmarshal([]byte(l.run("tunemesh job submit --json --dataset "+dataset+flags)), &job))
	return job.ID
}

// things returns a data set that a model learns within some steps.
func things() string {
	kinds := []string{"apple,fruit", "carrot,vegetable", "salmon,fish",
		"hammer,tool", "piano,instrument", "oak,tree", "copper,metal", "tennis,sport"}
	var csv strings.Builder
	csv.WriteString("text,label\n")
	for i := range 400 {
		csv.WriteString(strings.Replace(kinds[i%len(kinds)], ",", fmt.Sprintf(" number %d,", i), 1) + "\n")
	}
	return csv.String()
}

// ageCertificate puts a certificate with ten days left into a server's data folder, and makes the
// folder root's, as after copying an old backup there. The server cannot replace it.
func (l *lab) ageCertificate(host string) {
	l.t.Helper()
	folder := l.path(host, "var/lib/tunemesh/controlplane")
	secret := must(trust.ParseSecret(strings.TrimSpace(string(must(os.ReadFile(l.path(desk, "home/cluster.secret")))))))
	ring := must(secret.Keyring())
	id := strings.TrimSpace(string(must(os.ReadFile(folder + "/server.id"))))
	old := must(ring.Issue(id, []string{"10.0.0.6"}, time.Now().AddDate(0, 0, -80)))
	key := must(x509.MarshalPKCS8PrivateKey(old.PrivateKey))
	l.must(os.WriteFile(folder+"/server.pem", append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: old.Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	l.must(os.Chown(folder, 0, 0))
	l.must(os.Chmod(folder, 0o755))
}
