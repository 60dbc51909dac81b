package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/tunemesh/tunemesh/internal/release"
)

// archives packs the folder of each target into one file.
func (m *maker) archives() error {
	for _, t := range m.targets {
		out, err := os.Create(filepath.Join(m.out, release.Archive(t.os, t.arch)))
		if err != nil {
			return err
		}
		pack := m.tar
		if t.os == "windows" {
			pack = m.zip
		}
		if err := errors.Join(pack(out, os.DirFS(m.folder(t))), out.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (m *maker) tar(out io.Writer, from fs.FS) error {
	squeezed := gzip.NewWriter(out)
	w := tar.NewWriter(squeezed)
	err := m.each(from, func(name string, size int64, mode fs.FileMode) (io.Writer, error) {
		return w, w.WriteHeader(&tar.Header{Name: name, Size: size, Mode: int64(mode), ModTime: m.time, Format: tar.FormatUSTAR})
	})
	return errors.Join(err, w.Close(), squeezed.Close())
}

func (m *maker) zip(out io.Writer, from fs.FS) error {
	w := zip.NewWriter(out)
	err := m.each(from, func(name string, _ int64, mode fs.FileMode) (io.Writer, error) {
		h := &zip.FileHeader{Name: name, Method: zip.Deflate, Modified: m.time}
		h.SetMode(mode)
		return w.CreateHeader(h)
	})
	return errors.Join(err, w.Close())
}

// each copies the files of a folder, in the order of their names, to the writers that add returns.
// Permissions do not depend on the umask of the releaser.
func (m *maker) each(from fs.FS, add func(name string, size int64, mode fs.FileMode) (io.Writer, error)) error {
	return fs.WalkDir(from, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := fs.ReadFile(from, name)
		if err != nil {
			return err
		}
		mode := fs.FileMode(0o644)
		if filepath.Ext(name) == ".sh" || filepath.Ext(name) == ".exe" || name == "tunemesh" {
			mode = 0o755
		}
		w, err := add(name, int64(len(data)), mode)
		if err != nil {
			return err
		}
		_, err = w.Write(data)
		return err
	})
}
