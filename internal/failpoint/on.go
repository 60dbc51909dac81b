//go:build chaos

package failpoint

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Folder is the environment variable with the path of the folder of orders. An order is a file with
// the name of a point. It contains what to do there:
//
//	crash | error | delay:DURATION
//
// With #N after it, the order applies only when the process reaches the point for the N-th time.
//
// The process first renames the file to NAME.done, so each order is carried out once, even if the
// process restarts with the same environment. The renamed file proves that the point was reached.
const Folder = "TUNEMESH_FAILPOINTS"

// reached counts how often this process has reached each point, for orders with #N.
var reached struct {
	sync.Mutex
	times map[Point]int
}

// At carries out the order for a point, if there is one. It returns an error only if the order is
// error.
func At(p Point) error {
	folder := os.Getenv(Folder)
	path := filepath.Join(folder, string(p))
	order, err := os.ReadFile(path)
	if folder == "" || err != nil {
		return nil
	}
	what, nth, counted := strings.Cut(strings.TrimSpace(string(order)), "#")
	if counted && strconv.Itoa(count(p)) != nth || os.Rename(path, path+".done") != nil {
		return nil
	}
	fmt.Fprintf(os.Stderr, "failpoint %s: %s\n", p, what)
	pause, wait := strings.CutPrefix(what, "delay:")
	switch d, err := time.ParseDuration(pause); {
	case what == "error":
		return fmt.Errorf("failpoint %s", p)
	case what == "crash":
		self, _ := os.FindProcess(os.Getpid())
		_ = self.Kill()
		select {} // do nothing else before the signal arrives
	case wait && err == nil:
		time.Sleep(d)
	default:
		panic(fmt.Sprintf("failpoint %s: invalid order %q: want crash, error or delay:DURATION", p, what))
	}
	return nil
}

func count(p Point) int {
	reached.Lock()
	defer reached.Unlock()
	if reached.times == nil {
		reached.times = map[Point]int{}
	}
	reached.times[p]++
	return reached.times[p]
}

// Environment returns the variables that a child process needs to inherit the enabled failpoints and to
// report data races like its parent.
func Environment() []string {
	var env []string
	for _, name := range []string{Folder, "GORACE"} {
		if value := os.Getenv(name); value != "" {
			env = append(env, name+"="+value)
		}
	}
	return env
}
