//go:build linux

package operate

import (
	"bufio"
	"context"
	"embed"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

//go:embed host
var tools embed.FS

// The administrator's machine. The network cables of all hosts end here.
const desk = "desk"

// lab is a network of hosts, 10.0.0.0/24.
type lab struct {
	t      *testing.T
	dir    string // has a folder for each host, which `ssh` finds by name or address
	binary string
	uid    int // of the user tunemesh
	slow   []func()
}

func newLab(t *testing.T, binary string) *lab {
	l := &lab{t: t, dir: t.TempDir(), binary: binary, uid: 979}
	l.host(desk, "10.0.0.2", "")
	return l
}

// host adds a host. size limits its disk, such as "300m"; empty for no limit.
func (l *lab) host(name, address, size string) {
	l.t.Helper()
	dir := filepath.Join(l.dir, name)
	l.must(os.MkdirAll(dir, 0o755))
	if name != desk {
		l.must(os.CopyFS(filepath.Join(dir, "bin"), must(fs.Sub(tools, "host"))))
	} else {
		l.must(os.MkdirAll(filepath.Join(dir, "bin"), 0o755))
		l.write(filepath.Join(dir, "bin/ssh"), string(must(tools.ReadFile("host/ssh"))))
	}
	l.must(os.Chmod(l.dir, 0o755))
	_ = filepath.WalkDir(filepath.Join(dir, "bin"), func(path string, _ os.DirEntry, _ error) error { return os.Chmod(path, 0o755) })
	l.sh("cp -a /etc " + dir + "/etc")
	l.must(os.MkdirAll(filepath.Join(dir, "var"), 0o755))
	if size != "" {
		l.must(syscall.Mount("disk", filepath.Join(dir, "var"), "tmpfs", 0, "mode=755,size="+size))
		l.t.Cleanup(func() { _ = syscall.Unmount(filepath.Join(dir, "var"), syscall.MNT_DETACH) })
	}
	for _, d := range []string{"lib/tunemesh", "lib/dpkg", "lib/apt/lists/partial", "cache/apt/archives/partial", "log", "services", "tmp"} {
		l.must(os.MkdirAll(filepath.Join(dir, "var", d), 0o755))
	}
	l.write(filepath.Join(dir, "var/lib/dpkg/status"), "")
	l.must(os.Chown(filepath.Join(dir, "var/lib/tunemesh"), l.uid, l.uid))
	l.add(dir, "passwd", fmt.Sprintf("tunemesh:x:%d:%d::/var/lib/tunemesh:/bin/sh\n", l.uid, l.uid))
	l.add(dir, "group", fmt.Sprintf("tunemesh:x:%d:\n", l.uid))
	l.write(filepath.Join(dir, "etc/hosts"), "127.0.0.1 localhost\n10.0.0.9 minio.lab redis.lab\n10.0.0.10 monitor chat.example.org\n")
	l.write(filepath.Join(dir, "etc/fstab"), "")
	l.boot(name, dir)
	l.must(os.Symlink(name, filepath.Join(l.dir, address)))
	l.cable(name, address)
}

// boot creates the namespaces of a host. They end with the test, and all their processes too.
func (l *lab) boot(name, dir string) {
	l.t.Helper()
	script := filepath.Join(l.dir, name+".init")
	l.write(script, string(must(tools.ReadFile("host/init"))))
	cmd := exec.Command("/bin/bash", script, name, dir)
	cmd.Env = append(os.Environ(), "TUNEMESH="+l.binary)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWPID}
	if name == desk {
		cmd.SysProcAttr.Cloneflags &^= syscall.CLONE_NEWPID // ssh needs to see the other hosts
	}
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	l.must(err)
	out, err := cmd.StdoutPipe()
	l.must(err)
	l.must(cmd.Start())
	l.t.Cleanup(func() { _ = in.Close(); _ = cmd.Wait() })
	if line, err := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		l.t.Fatalf("host %s does not start: %q, %v", name, line, err)
	}
	l.write(filepath.Join(dir, "pid"), strconv.Itoa(cmd.Process.Pid))
}

// cable connects a host to the bridge on the desk.
func (l *lab) cable(name, address string) {
	l.t.Helper()
	pid := string(must(os.ReadFile(filepath.Join(l.dir, name, "pid"))))
	if name == desk {
		l.sh("nsenter -n -t " + pid + " sh -ec 'ip link add eth0 type bridge; ip addr add " + address + "/24 dev eth0; ip link set eth0 up'")
		return
	}
	at := "nsenter -n -t " + string(must(os.ReadFile(filepath.Join(l.dir, desk, "pid"))))
	l.sh(at + " ip link add to-" + name + " type veth peer name eth0 netns " + pid)
	l.sh(at + " ip link set to-" + name + " master eth0 up")
	l.sh("nsenter -n -t " + pid + " sh -ec 'ip addr add " + address + "/24 dev eth0; ip link set eth0 up'")
}

// path returns where a file of a host is on this machine.
func (l *lab) path(host, file string) string { return filepath.Join(l.dir, host, file) }

// service installs and starts a service on a host. Relative paths in command are in folder.
func (l *lab) service(host, name, user, folder, env, command string) {
	l.t.Helper()
	if token, rest, _ := strings.Cut(strings.TrimSpace(command), " "); strings.HasPrefix(token, "TUNEMESH_TOKEN=") {
		env, command = env+token+"\n", rest // systemd keeps variables apart from the command
	}
	if env != "" {
		l.write(l.path(host, "etc/"+name+".env"), env)
		env = "EnvironmentFile=/etc/" + name + ".env\n"
	}
	l.write(l.path(host, "etc/systemd/system/"+name+".service"),
		"[Service]\nUser="+user+"\nWorkingDirectory="+folder+"\n"+env+"ExecStart="+command+"\n")
	l.run("ssh " + host + " sudo systemctl start " + name)
}

// run runs a command on the desk and returns its standard output. It ends the test if the command fails.
func (l *lab) run(command string) string {
	l.t.Helper()
	out, err := l.try(command)
	if err != nil {
		l.t.Fatal(err)
	}
	return out
}

// try runs a command on the desk.
func (l *lab) try(command string) (string, error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), 3*time.Minute)
	defer cancel()
	home := l.path(desk, "home")
	if err := os.MkdirAll(home, 0o755); err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "nsenter", "--target", string(must(os.ReadFile(l.path(desk, "pid")))), "--mount", "--uts", "--net",
		"--", "/bin/bash", "-c", "cd "+home+"; "+command)
	cmd.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=" + home, "LAB=" + l.dir}
	cmd.WaitDelay = time.Second
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", command, err, out, stderr.String())
	}
	return string(out), err
}

// sh runs a command on this machine.
func (l *lab) sh(command string) {
	l.t.Helper()
	if out, err := exec.Command("/bin/sh", "-ec", command).CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func (l *lab) write(path, text string) {
	l.t.Helper()
	l.must(os.MkdirAll(filepath.Dir(path), 0o755))
	l.must(os.WriteFile(path, []byte(text), 0o644))
}

func (l *lab) add(dir, file, text string) {
	l.t.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "etc", file), os.O_APPEND|os.O_WRONLY, 0)
	l.must(err)
	_, err = io.WriteString(f, text)
	l.must(err)
	l.must(f.Close())
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// must panics if the test itself is broken.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
