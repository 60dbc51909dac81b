// Command dist writes a release into the folder dist: the program for each platform, packages for
// Linux, a list of what is inside, checksums and a signature. `make dist` runs it.
//
// A release is built from a clean clone of the last commit. The same commit, key and version of Go give
// the same bytes, on every machine and in every folder.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maker holds what all steps of a release need.
type maker struct {
	version, commit  string
	time             time.Time // of the commit; all files get it
	key              signer
	targets          []target
	work, tools, out string // folders: intermediate files, programs in Go, and the release
}

type target struct{ os, arch string }

func (t target) String() string { return t.os + "/" + t.arch }

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "make dist:", err)
		os.Exit(1)
	}
}

func run() error {
	keyFile := flag.String("key", "", "secret key of minisign; its password is read from MINISIGN_PASSWORD")
	targets := flag.String("targets", "linux/amd64 linux/arm64 darwin/arm64 windows/amd64", "platforms")
	version := flag.String("version", "", "version (default: from git)")
	out := flag.String("out", "dist", "folder for the release; its old content is deleted")
	flag.Parse()
	m := maker{}
	for to, path := range map[*string]string{&m.out: *out, &m.work: ".cache/dist", &m.tools: ".cache/tools", keyFile: *keyFile} {
		if path == "" {
			continue // no key
		}
		var err error
		if *to, err = filepath.Abs(path); err != nil {
			return err
		}
	}
	for _, word := range strings.Fields(*targets) {
		system, arch, ok := strings.Cut(word, "/")
		if !ok {
			return fmt.Errorf("the target %q is not SYSTEM/ARCHITECTURE, such as linux/amd64", word)
		}
		m.targets = append(m.targets, target{system, arch})
	}
	if host := (target{runtime.GOOS, runtime.GOARCH}); !slices.Contains(m.targets, host) {
		return fmt.Errorf("the targets must include %s, this machine: its program writes the shell completions", host)
	}
	if err := m.identify(*version); err != nil {
		return err
	}
	var err error
	if m.key, err = openKey(*keyFile); err != nil {
		return err
	}
	for _, dir := range []string{m.work, m.out} {
		if err := os.RemoveAll(dir); err != nil {
			return err
		}
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	if err := m.clone(); err != nil {
		return err
	}
	steps := []struct {
		name string
		do   func() error
	}{
		{"compile " + *targets, m.compile},
		{"collect licenses, completions and services", m.collect},
		{"write archives", m.archives},
		{"write the installer and the files for Macs", m.installers},
		{"write packages", m.packages},
		{"list all modules with their licenses", m.inventories},
		{"sign", m.sign},
	}
	for _, s := range steps {
		started := time.Now()
		if err := s.do(); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Printf("%5.0f s  %s\n", time.Since(started).Seconds(), s.name)
	}
	fmt.Printf("\nRelease %s is in %s. To publish it, upload all files in this folder.\nPublic key: %s\n", m.version, m.out, m.key.public)
	if m.key.throwaway {
		fmt.Print("\nTHIS RELEASE IS ONLY FOR TESTS. It is signed with a key that was made for it and is gone now.\n" +
			"To sign a real release: make dist KEY=FILE (docs/packages.md#make-a-release)\n")
	}
	return nil
}

// identify finds the version, the commit and its time. A commit without a tag gets a version like
// v0.0.0-20261222203500-8077c4b0abcd, which is older than every tagged one.
func (m *maker) identify(version string) error {
	said, err := output("git", "log", "-1", "--abbrev=12", "--format=%h %ct")
	if err != nil {
		return err
	}
	commit, seconds, _ := strings.Cut(said, " ")
	unix, err := strconv.ParseInt(seconds, 10, 64)
	if err != nil {
		return fmt.Errorf("the time of the last commit: %w", err)
	}
	m.commit, m.time, m.version = commit, time.Unix(unix, 0).UTC(), version
	if version == "" {
		if m.version, err = output("git", "describe", "--tags", "--exact-match", "--match", "v*"); err != nil {
			m.version = "v0.0.0-" + m.time.Format("20060102150405") + "-" + commit
		}
	}
	return nil
}

// clone copies the last commit and works there from then on, so that nothing uncommitted gets into the
// release.
func (m *maker) clone() error {
	if changes, err := output("git", "status", "--porcelain"); err != nil {
		return err
	} else if changes != "" {
		fmt.Println("The release contains the last commit, without your changes since then.")
	}
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	source := filepath.Join(m.work, "source")
	if _, err := output("git", "clone", "--quiet", "--depth", "1", "file://"+here, source); err != nil {
		return err
	}
	return os.Chdir(source)
}

// output runs a command and returns what it prints.
func output(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	out, err := cmd.Output()
	if failed, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("%s: %w: %s", cmd, err, failed.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

// call runs a command and shows what it prints only if it fails. Variables come on top of the
// environment.
func call(variables []string, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), variables...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
