//go:build linux

package chaos

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/internal/failpoint"
)

// crossings reach every failpoint except those of the bootstrap, which come before there is a
// mesh.
func crossings() []crossing {
	return []crossing{
		{point: failpoint.BeforeCommandLogged, by: aShellJob},
		{point: failpoint.AfterCommandApplied, by: aShellJob},
		{point: failpoint.AfterEntriesWritten, by: aShellJob},
		{point: failpoint.BeforeEntryApplied, by: aShellJob},
		{point: failpoint.AfterEntryApplied, by: aShellJob},
		// This comes before the snapshots: compaction must cope with the gap in the log that a
		// restore leaves.
		{point: failpoint.AfterBackupRead, by: aBackup},
		{point: failpoint.BeforeSnapshotNamed, by: manyWrites(failpoint.BeforeSnapshotNamed)},
		{point: failpoint.BeforeLogTrimmed, by: manyWrites(failpoint.BeforeLogTrimmed)},
		{point: failpoint.AfterStateRestored, by: aRestart},
		{point: failpoint.AfterElection, by: anElection},
		{point: failpoint.AfterPlacement, by: aShellJob},
		{point: failpoint.BeforeReportLogged, by: aShellJob},
		{point: failpoint.AfterReportAccepted, by: aShellJob},
		{point: failpoint.BeforeTransitionStored, by: aShellJob},
		{point: failpoint.AfterTransitionStored, by: aShellJob},
		{point: failpoint.AfterLinesStored, by: aShellJob},
		{point: failpoint.AfterArtifactsPublished, by: aShellJob},
		{point: failpoint.AfterArchiveStored, by: aShellJob},
		{point: failpoint.AfterArchiveRecorded, by: aShellJob},
		{point: failpoint.BeforeTransitionsTrimmed, by: aShellJob},
		{point: failpoint.AfterDatasetStored, by: anUpload},
		{point: failpoint.AfterFilesDeleted, by: aDeletion},

		{point: failpoint.AfterAttemptRecorded, by: aShellJob},
		{point: failpoint.BeforeStageStart, by: aShellJob},
		{point: failpoint.AfterStageStart, by: aShellJob},
		{point: failpoint.AfterStageFound, by: twoAgents},
		{point: failpoint.AfterStageAdopted, by: anAdoption},
		{point: failpoint.AfterLinesAcknowledged, by: aShellJob},
		{point: failpoint.AfterStageEnd, by: aShellJob},
		{point: failpoint.AfterFileUploaded, by: aShellJob},
		{point: failpoint.AfterArtifactsUploaded, by: aShellJob},
		{point: failpoint.BeforeReportSent, by: aShellJob},
		{point: failpoint.BeforeAttemptDeleted, by: aShellJob},
		{point: failpoint.BetweenSpoolMoves, by: aShellJob},
		{point: failpoint.AfterSpoolKept, by: aShellJob},
		{point: failpoint.AfterCheckpointUploaded, by: aTraining},
		{point: failpoint.AfterCheckpointReported, by: aTraining},
		{point: failpoint.BeforeCheckpointRestored, by: aLostFolder, attempts: 2},

		// If a shim crashes, its stage dies too, so a second attempt is fine.
		{point: failpoint.AfterStartClaimed, by: aShellJob, attempts: 2},
		{point: failpoint.AfterCommandStart, by: aShellJob, attempts: 2},
		{point: failpoint.AfterCommandEnd, by: aShellJob},
		{point: failpoint.DuringCheckpointSeal, by: aTraining, attempts: 2},
		{point: failpoint.BeforeCheckpointNamed, by: aTraining, attempts: 2},
		{point: failpoint.BeforeResultWritten, by: aTraining, attempts: 2},
	}
}

// duringBootstrap returns the failpoints of the bootstrap with their orders.
func duringBootstrap() map[failpoint.Point]string {
	return map[failpoint.Point]string{failpoint.AfterPromiseWritten: "crash", failpoint.BeforeBootstrap: "crash"}
}

func TestEveryFailpointIsCoveredOnce(t *testing.T) {
	ways := map[failpoint.Point]int{}
	for p := range duringBootstrap() {
		ways[p]++
	}
	for _, x := range crossings() {
		ways[x.point]++
	}
	for _, p := range failpoint.All() {
		if ways[p] != 1 {
			t.Errorf("%d crossings reach %s, want 1", ways[p], p)
		}
		delete(ways, p)
	}
	if len(ways) > 0 {
		t.Errorf("crossings for unknown failpoints: %v", ways)
	}
}

// At each failpoint, a process is killed between two steps that belong together, and started
// again as a service manager would do it. Every job must still succeed, with the right content,
// each line once, and no more attempts than such a crash may cost.
//
// TUNEMESH_CHAOS_FAILPOINTS lists the orders to try at each point, for example "crash error
// delay:3s".
func TestACrashAtEveryFailpoint(t *testing.T) {
	if !injectedBuild {
		t.Skip("needs the test build: run make suite NAME=chaos")
	}
	m := start(t, shape{servers: 3, agents: 1, injected: true, snapshots: 100, orders: duringBootstrap()})
	for p := range duringBootstrap() {
		if err := m.obeyed(p, 0); err != nil {
			t.Error(err)
		}
	}
	w := newWorkload(m, 1)
	w.prepare(t)
	adapter := w.calmAdapter(t)
	c := &crosser{mesh: m, work: w, storm: newStorm(w), ctx: t.Context()}
	c.storm.register(t)
	for _, what := range strings.Fields(cmp.Or(os.Getenv("TUNEMESH_CHAOS_FAILPOINTS"), "crash")) {
		for _, x := range crossings() {
			if !t.Run(what+"/"+string(x.point), func(t *testing.T) {
				if err := c.cross(x, what); err != nil {
					t.Error(err)
				}
			}) {
				return // the next ones would fail only because of this one
			}
		}
	}
	for _, f := range m.leftovers(60 * time.Second) {
		t.Error(f)
	}
	if rep := w.checked(t, adapter); rep.succeeded != rep.jobs {
		t.Errorf("%s: want only successes", rep)
	}
	for _, f := range c.storm.equalStates() {
		t.Error(f)
	}
	if err := m.eventually(20*time.Second, func() error {
		if left := m.remains(); len(left) > 0 {
			return fmt.Errorf("crashes left files that nothing removes: %v", left)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// Released binaries must contain no failpoints: no names, no switch, not even an empty function.
func TestTheProductHasNoFailpoints(t *testing.T) {
	if os.Getenv("TUNEMESH_CHAOS") == "" {
		t.Skip("builds the released binary: run make suite NAME=chaos")
	}
	names := []string{"TUNEMESH_FAILPOINTS", "TUNEMESH_CHAOS_ORDERS"}
	for _, p := range failpoint.All() {
		names = append(names, string(p))
	}
	found := func(path string) (out []string) {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if bytes.Contains(data, []byte(name)) {
				out = append(out, name)
			}
		}
		return out
	}
	product := filepath.Join(t.TempDir(), "tunemesh")
	// Inlining removes the calls. A release has it, but test/quick-build.sh switches it off.
	if err := buildBinary(sourceDir(), product, "product", "-gcflags=github.com/tunemesh/tunemesh/...=-dwarf=false"); err != nil {
		t.Fatal(err)
	}
	if list := found(product); len(list) > 0 {
		t.Errorf("the released binary contains %v", list)
	}
	symbols, err := exec.Command("go", "tool", "nm", product).Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(symbols)) {
		if strings.Contains(line, reflect.TypeFor[failpoint.Point]().PkgPath()+".") {
			t.Errorf("the released binary contains code for failpoints: %s", line)
		}
	}
	// The same search must find all of them in the test build.
	if injectedBuild {
		if list := found(builtBinary); !slices.Equal(list, names) {
			t.Errorf("found only %d of %d names in the test build: the search does not work", len(list), len(names))
		}
	}
}
