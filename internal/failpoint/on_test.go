//go:build chaos

package failpoint_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tunemesh/tunemesh/internal/failpoint"
)

func order(t *testing.T, p failpoint.Point, what string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	t.Setenv(failpoint.Folder, dir)
	if err := os.WriteFile(filepath.Join(dir, string(p)), []byte(what+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func done(dir string, p failpoint.Point) bool {
	_, err := os.Stat(filepath.Join(dir, string(p)+".done"))
	return err == nil
}

func TestAnErrorIsReturnedOnlyAtItsPointAndOnce(t *testing.T) {
	dir := order(t, failpoint.BeforeReportLogged, "error")
	if err := failpoint.At(failpoint.AfterReportAccepted); err != nil {
		t.Errorf("a point without an order returned %v", err)
	}
	if done(dir, failpoint.BeforeReportLogged) {
		t.Error("the order was carried out before the point was reached")
	}
	if err := failpoint.At(failpoint.BeforeReportLogged); err == nil || !strings.Contains(err.Error(), string(failpoint.BeforeReportLogged)) {
		t.Errorf("the error %v does not name the point", err)
	}
	if err := failpoint.At(failpoint.BeforeReportLogged); err != nil || !done(dir, failpoint.BeforeReportLogged) {
		t.Errorf("the second time returned %v", err)
	}
}

func TestAFailpointCanFireTheThirdTime(t *testing.T) {
	order(t, failpoint.BeforeEntryApplied, "error#3")
	for i := 1; i <= 4; i++ {
		if err := failpoint.At(failpoint.BeforeEntryApplied); (err != nil) != (i == 3) {
			t.Errorf("time %d: %v", i, err)
		}
	}
}

func TestADelayFailpointWaits(t *testing.T) {
	order(t, failpoint.AfterElection, "delay:50ms")
	if began := time.Now(); failpoint.At(failpoint.AfterElection) != nil || time.Since(began) < 50*time.Millisecond {
		t.Errorf("waited %s", time.Since(began))
	}
}

func TestACrashIsASIGKILL(t *testing.T) {
	if os.Getenv("FAILPOINT_CHILD") != "" {
		_ = failpoint.At(failpoint.BeforeReportSent)
		os.Exit(0)
	}
	dir := order(t, failpoint.BeforeReportSent, "crash")
	for _, want := range []string{"signal: killed", "exit status 0"} { // the second process is a restart
		cmd := exec.Command(os.Args[0], "-test.run", "TestACrashIsASIGKILL")
		cmd.Env = append(os.Environ(), append(failpoint.Environment(), "FAILPOINT_CHILD=1")...)
		err := cmd.Run()
		var exit *exec.ExitError
		if got := "exit status 0"; err == nil && got != want || err != nil && (!errors.As(err, &exit) || exit.String() != want) {
			t.Errorf("ended with %v, want %s", err, want)
		}
	}
	if !done(dir, failpoint.BeforeReportSent) {
		t.Error("the order was not marked as done")
	}
}
