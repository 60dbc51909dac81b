package nodeagent

import "fmt"

// What programs print when the kernel refuses a larger file, or another process or thread.
var (
	largeFileTexts = []string{"File too large", ": file too large", "File size limit exceeded"}
	noForkTexts    = []string{
		"Cannot fork", "can't fork", "fork: retry", "fork: Resource temporarily", "can't start new thread", "pthread_create failed",
		"Thread creation failed", "failed to create new OS thread",
	}
)

// quotaHint returns a hint if a stage's last words suggest that it has reached a limit of the node.
func (r *runner) quotaHint(words string) string {
	switch {
	case containsAny(words, largeFileTexts...):
		return r.largeFileHint()
	case containsAny(words, noForkTexts...):
		return r.a.cfg.StageQuota.TooManyProcesses().Hint
	}
	return ""
}

func (r *runner) largeFileHint() string {
	return fmt.Sprintf("a stage's files may have %d bytes each: write smaller ones, or raise --stage-max-file-bytes of the node's agent",
		r.a.cfg.StageQuota.MaxFileBytes())
}
