package cluster

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Run is one execution of the nodedb program.
type Run struct {
	cmd       *exec.Cmd
	container string        // the container's name; empty for a plain process
	ready     chan struct{} // closed when the program reports that it is ready
	done      chan struct{} // closed when the program has exited
	err       error         // the exit error; set before done is closed
}

// Launch starts the program bin, as built by Binary, with args. env is added to the environment.
// note is called for each line of output, and all calls happen before Done is closed.
func Launch(bin string, env []string, note func(line string), args ...string) (*Run, error) {
	cmd := exec.Command(bin, args...)
	cmd.Env = append(os.Environ(), env...)
	return launchRun(&Run{cmd: cmd}, note)
}

// launchContainer is like Launch, but runs the program in a named container from the image that
// .ci/image builds. The container shares the host's network, the directory dir, and the NODEDB_
// environment variables.
func launchContainer(name, dir string, env []string, note func(line string), args ...string) (*Run, error) {
	docker := []string{
		"run", "--rm", "--name", name, "--network", "host",
		"--user", fmt.Sprintf("%d:%d", os.Getuid(), os.Getgid()), "--volume", dir + ":" + dir,
	}
	ours := slices.DeleteFunc(os.Environ(), func(v string) bool { return !strings.HasPrefix(v, "NODEDB_") })
	for _, v := range append(ours, env...) {
		docker = append(docker, "--env", v)
	}
	cmd := exec.Command("docker", append(append(docker, "nodedb"), args...)...)
	return launchRun(&Run{cmd: cmd, container: name}, note)
}

func launchRun(r *Run, note func(line string)) (*Run, error) {
	r.ready, r.done = make(chan struct{}), make(chan struct{})
	out, w := io.Pipe()
	r.cmd.Stdout, r.cmd.Stderr = w, w
	if err := r.cmd.Start(); err != nil {
		return nil, err
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		var once sync.Once
		for sc := bufio.NewScanner(out); sc.Scan(); {
			note(sc.Text())
			if strings.HasSuffix(sc.Text(), "is ready.") {
				once.Do(func() { close(r.ready) })
			}
		}
		io.Copy(io.Discard, out) // drain the rest if a line was too long
	}()
	go func() {
		r.err = r.cmd.Wait()
		w.Close()
		<-read
		close(r.done)
	}()
	return r, nil
}

// Ready returns a channel that is closed when the program reports that it is ready.
func (r *Run) Ready() <-chan struct{} { return r.ready }

// Done returns a channel that is closed when the program has exited. ExitCode is valid from then
// on.
func (r *Run) Done() <-chan struct{} { return r.done }

// ExitCode returns the program's exit code, or -1 if a signal terminated it.
func (r *Run) ExitCode() int { return r.cmd.ProcessState.ExitCode() }

// AwaitReady waits until the program reports that it is ready.
func (r *Run) AwaitReady() error {
	timer := time.NewTimer(waitTimeout)
	defer timer.Stop()
	select {
	case <-r.ready:
		return nil
	case <-r.done:
		return fmt.Errorf("the process exited: %v", r.err)
	case <-timer.C:
		return fmt.Errorf("the process is not ready after %v", waitTimeout)
	}
}

// signal sends the program a signal.
func (r *Run) signal(s syscall.Signal) error {
	if r.container == "" {
		return r.cmd.Process.Signal(s)
	}
	return exec.Command("docker", "kill", "--signal", strconv.Itoa(int(s)), r.container).Run()
}

// Kill simulates a crash with SIGKILL.
func (r *Run) Kill() {
	for {
		r.signal(syscall.SIGKILL)
		select {
		case <-r.done:
			return
		case <-time.After(time.Second): // retry, in case the container was still being created
		}
	}
}

// Stop sends SIGTERM and waits until the program has exited. If it does not exit in time, it is
// killed.
func (r *Run) Stop() error {
	r.signal(syscall.SIGTERM)
	timer := time.NewTimer(waitTimeout)
	defer timer.Stop()
	select {
	case <-r.done:
		if r.err != nil {
			return fmt.Errorf("the process exited: %v", r.err)
		}
		return nil
	case <-timer.C:
		r.Kill()
		return fmt.Errorf("the process did not exit within %v", waitTimeout)
	}
}
