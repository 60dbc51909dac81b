package powercut

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// From fs/ext4/ext4.h.
const (
	ioctlShutdown      = 0x8004587d // EXT4_IOC_SHUTDOWN
	shutdownNoLogFlush = 2          // EXT4_GOING_FLAGS_NOLOGFLUSH: the journal in memory is lost too
)

// Disk is a mounted file system whose power can be cut.
type Disk struct {
	Dir   string // where it is mounted
	t     testing.TB
	image string
}

// NewDisk makes and mounts an empty disk. It is removed when the test ends.
func NewDisk(t testing.TB) *Disk {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("skipping power cut: only root can mount a file system")
	}
	dir := t.TempDir()
	d := &Disk{Dir: filepath.Join(dir, "mnt"), t: t, image: filepath.Join(dir, "disk.img")}
	if err := os.Mkdir(d.Dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(d.image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(d.image, 64<<20); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-F", d.image).CombinedOutput(); err != nil {
		t.Skipf("skipping power cut: mkfs.ext4: %v %s", err, out)
	}
	if out, err := d.mount(); err != nil {
		t.Skipf("skipping power cut: cannot mount a loop device: %v %s", err, out)
	}
	t.Cleanup(func() {
		// Lazy, so that it also works while a failed test still has files open.
		if out, err := exec.Command("umount", "--lazy", d.Dir).CombinedOutput(); err != nil {
			t.Errorf("unmount %s: %v %s", d.Dir, err, out)
		}
	})
	return d
}

// mount disables the periodic journal commit, which would save unsynced files.
func (d *Disk) mount() ([]byte, error) {
	return exec.Command("mount", "-t", "ext4", "-o", "loop,commit=3600", d.image, d.Dir).CombinedOutput()
}

// Cut cuts the power and mounts the disk again. No file on the disk may be open.
func (d *Disk) Cut() {
	d.t.Helper()
	dir, err := os.Open(d.Dir)
	if err != nil {
		d.t.Fatal(err)
	}
	err = unix.IoctlSetPointerInt(int(dir.Fd()), ioctlShutdown, shutdownNoLogFlush)
	dir.Close()
	if err != nil {
		d.t.Fatalf("cut the power of %s: %v", d.Dir, err)
	}
	if out, err := exec.Command("umount", d.Dir).CombinedOutput(); err != nil {
		d.t.Fatalf("unmount %s: %v %s", d.Dir, err, out)
	}
	if out, err := d.mount(); err != nil {
		d.t.Fatalf("mount %s after the power cut: %v %s", d.Dir, err, out)
	}
}
