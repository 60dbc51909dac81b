package main

import (
	"os"
	"path/filepath"
	"runtime"
)

// folder returns where the files of a target are collected.
func (m *maker) folder(t target) string { return filepath.Join(m.work, t.os+"_"+t.arch) }

func (m *maker) program(t target) string {
	if t.os == "windows" {
		return filepath.Join(m.folder(t), "tunemesh.exe")
	}
	return filepath.Join(m.folder(t), "tunemesh")
}

// compile builds the program without cgo, so that it runs on every distribution and in an empty
// container.
func (m *maker) compile() error {
	flags := "-s -w -buildid= -X main.version=" + m.version + " -X main.commit=" + m.commit + " -X main.releaseKey=" + m.key.public
	for _, t := range m.targets {
		err := call([]string{"CGO_ENABLED=0", "GOOS=" + t.os, "GOARCH=" + t.arch, "GOFLAGS="},
			"go", "build", "-trimpath", "-buildvcs=false", "-ldflags", flags, "-o", m.program(t), "./cmd/tunemesh")
		if err != nil {
			return err
		}
	}
	return nil
}

// tool returns the path of a program that is written in Go, and builds it on first use. name is its
// package with a version.
func (m *maker) tool(program, name string) (string, error) {
	path := filepath.Join(m.tools, filepath.Base(name)) // with the version, so that a newer one is built
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := call([]string{"GOBIN=" + m.tools, "CGO_ENABLED=0", "GOFLAGS=-trimpath", "GOOS=" + runtime.GOOS, "GOARCH=" + runtime.GOARCH},
		"go", "install", name); err != nil {
		return "", err
	}
	return path, os.Rename(filepath.Join(m.tools, program), path)
}
