package main

import (
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// collect puts next to each program what belongs to it.
func (m *maker) collect() error {
	for _, t := range m.targets {
		dir := m.folder(t)
		if err := copyFile("LICENSE", filepath.Join(dir, "LICENSE")); err != nil {
			return err
		}
		if err := licenses(m.program(t), filepath.Join(dir, "LICENSES.txt")); err != nil {
			return err
		}
		if t.os == "windows" {
			continue
		}
		if err := squeeze("deploy/package/tunemesh.1", filepath.Join(dir, "tunemesh.1.gz")); err != nil {
			return err
		}
		if err := m.completions(filepath.Join(dir, "completion")); err != nil {
			return err
		}
		services := []string{"deploy/package/org.tunemesh.nodeagent.plist"}
		if t.os == "linux" {
			services, _ = filepath.Glob("deploy/systemd/*")
			services = append(services, "deploy/package/install-services.sh")
		}
		for _, file := range services {
			if err := copyFile(file, filepath.Join(dir, "service", filepath.Base(file))); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *maker) completions(dir string) error {
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, err := output(m.program(target{runtime.GOOS, runtime.GOARCH}), "completion", shell)
		if err != nil {
			return err
		}
		if err := write(filepath.Join(dir, "tunemesh."+shell), []byte(script+"\n")); err != nil {
			return err
		}
	}
	return nil
}

var licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)`)

// licenses writes the licenses of all modules in a program to one file, as most of them demand.
func licenses(program, to string) error {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}
	folders, err := output("go", "list", "-m", "-f", "{{.Path}} {{.Dir}}", "all")
	if err != nil {
		return err
	}
	where := map[string]string{}
	for line := range strings.Lines(folders) {
		path, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		where[path] = dir
	}
	var all bytes.Buffer
	fmt.Fprintln(&all, "Tunemesh contains these modules. Their licenses follow.")
	for _, d := range info.Deps {
		fmt.Fprintln(&all, "  "+d.Path, d.Version)
	}
	for _, d := range info.Deps {
		files, err := os.ReadDir(where[d.Path])
		if err != nil {
			return fmt.Errorf("the license of %s: %w", d.Path, err)
		}
		files = slices.DeleteFunc(files, func(f os.DirEntry) bool { return f.IsDir() || !licenseFile.MatchString(f.Name()) })
		if len(files) == 0 {
			return fmt.Errorf("%s has no file with its license in %s", d.Path, where[d.Path])
		}
		for _, f := range files {
			text, err := os.ReadFile(filepath.Join(where[d.Path], f.Name()))
			if err != nil {
				return err
			}
			fmt.Fprintf(&all, "\n%s\n%s: %s\n\n%s\n", strings.Repeat("=", 80), d.Path, f.Name(), bytes.TrimSpace(text))
		}
	}
	return write(to, all.Bytes())
}

func write(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}

func copyFile(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return write(to, data)
}

func squeeze(from, to string) error {
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if _, err := io.Copy(w, bytes.NewReader(data)); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return write(to, out.Bytes())
}
