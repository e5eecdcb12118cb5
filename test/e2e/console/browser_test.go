package console

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"nodedb.internal/services/testkit/peer"
)

const waitTimeout = time.Minute

// browser is one Chromium page. It speaks the DevTools protocol over two pipes, as JSON messages
// that each end with a zero byte.
type browser struct {
	t        *testing.T
	to, from *os.File
	answers  *bufio.Reader
	calls    int
	session  string
}

type object = map[string]any

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a browser that can reach only 127.0.0.1, and loads a page.
func open(t *testing.T, url string) *browser {
	home := t.TempDir()
	cmd := exec.Command(peer.Find(t, "chromium"), "--headless", "--remote-debugging-pipe", "--user-data-dir="+home,
		"--no-sandbox", "--no-first-run", "--disable-gpu", "--disable-dev-shm-usage", "--disable-extensions", "--hide-scrollbars",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--password-store=basic",
		"--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-features=MediaRouter",
		"--no-startup-window")
	in, to, err := os.Pipe()
	check(t, err)
	from, out, err := os.Pipe()
	check(t, err)
	cmd.Env = []string{"HOME=" + home, "PATH=" + os.Getenv("PATH"), "DBUS_SESSION_BUS_ADDRESS=disabled:", "DBUS_SYSTEM_BUS_ADDRESS=disabled:"}
	cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{in, out}, &syscall.SysProcAttr{Setpgid: true}
	check(t, cmd.Start())
	in.Close()
	out.Close()
	t.Cleanup(func() {
		syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		cmd.Wait()
		to.Close()
		from.Close()
	})
	b := &browser{t: t, to: to, from: from, answers: bufio.NewReader(from)}
	target := b.call("Target.createTarget", object{"url": "about:blank"}).TargetID
	b.session = b.call("Target.attachToTarget", object{"targetId": target, "flatten": true}).SessionID
	b.call("Runtime.enable", object{})
	b.call("Log.enable", object{})
	b.call("Emulation.setFocusEmulationEnabled", object{"enabled": true})
	b.call("Page.navigate", object{"url": url})
	return b
}

// result has the fields of all DevTools results that the tests use.
type result struct {
	TargetID, SessionID string
	Data                []byte
	Result              struct{ Value any }
	ExceptionDetails    json.RawMessage
}

// call calls a DevTools method. An exception in the page or a CSP violation fails the test.
func (b *browser) call(method string, params object) result {
	b.t.Helper()
	b.calls++
	request := object{"id": b.calls, "method": method, "params": params}
	if b.session != "" {
		request["sessionId"] = b.session
	}
	text, err := json.Marshal(request)
	check(b.t, err)
	_, err = b.to.Write(append(text, 0))
	check(b.t, err)
	b.from.SetReadDeadline(time.Now().Add(2 * waitTimeout))
	for {
		text, err := b.answers.ReadBytes(0)
		check(b.t, err)
		var m struct {
			ID     int
			Method string
			Params struct{ Entry struct{ Source string } }
			Result result
			Error  json.RawMessage
		}
		check(b.t, json.Unmarshal(text[:len(text)-1], &m))
		if m.Error != nil || m.Result.ExceptionDetails != nil || m.Method == "Runtime.exceptionThrown" || m.Params.Entry.Source == "security" {
			b.t.Fatalf("%s: %s", method, text)
		}
		if m.ID == b.calls {
			return m.Result
		}
	}
}

func (b *browser) eval(format string, args ...any) any {
	b.t.Helper()
	return b.call("Runtime.evaluate", object{"expression": fmt.Sprintf(format, args...), "awaitPromise": true, "returnByValue": true}).Result.Value
}

// with waits for an element that contains text, and then runs JavaScript with the element bound to
// e.
func (b *browser) with(selector, text, then string) {
	b.t.Helper()
	page := b.eval(`(async () => {
		for (const end = Date.now() + %d; Date.now() < end; await new Promise(requestAnimationFrame)) {
			const e = [...document.querySelectorAll(%q)].findLast(e => e.textContent.includes(%q));
			if (e) { %s; return; }
		}
		return document.body.innerText;
	})()`, waitTimeout.Milliseconds(), selector, text, then)
	if page != nil {
		b.t.Fatalf("no %s with %q in\n%s", selector, text, page)
	}
}

func (b *browser) see(selector, text string) {
	b.t.Helper()
	b.with(selector, text, "")
}

// use presses a button or follows a link with the keyboard.
func (b *browser) use(selector, text string) {
	b.t.Helper()
	b.with(selector, text, "e.focus()")
	b.press("Enter")
}

// write replaces the text of a field.
func (b *browser) write(selector, text string) {
	b.t.Helper()
	b.with(selector, "", "e.focus(); e.select()")
	b.call("Input.insertText", object{"text": text})
}

func (b *browser) press(key string) {
	b.t.Helper()
	key, control := strings.CutPrefix(key, "Ctrl+")
	event := object{"key": key, "windowsVirtualKeyCode": map[string]int{"Tab": 9, "Enter": 13, "Escape": 27, "ArrowDown": 40}[key]}
	if control {
		event["modifiers"] = 2
	} else if key == "Enter" {
		event["text"] = "\r"
	}
	for _, event["type"] = range []string{"keyDown", "keyUp"} {
		b.call("Input.dispatchKeyEvent", event)
	}
}

// checkPage checks that the page fits both widths and that markup in the data was not rendered as
// elements.
func (b *browser) checkPage(name string) {
	b.t.Helper()
	dir := os.Getenv("NODEDB_TEST_SCREENSHOTS")
	for _, width := range []int{390, 1280} {
		b.call("Emulation.setDeviceMetricsOverride", object{"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false})
		got := b.eval(`new Promise(requestAnimationFrame).then(() => [document.documentElement.scrollWidth, document.querySelectorAll('u').length])`)
		if want := []int{width, 0}; fmt.Sprint(got) != fmt.Sprint(want) {
			b.t.Errorf("%s: width, and elements of markup: got %v, want %v", name, got, want)
		}
		if dir == "" {
			continue
		}
		check(b.t, os.MkdirAll(dir, 0o755))
		for _, scheme := range []string{"dark", "light"} {
			b.call("Emulation.setEmulatedMedia", object{"features": []object{{"name": "prefers-color-scheme", "value": scheme}}})
			file := filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", name, width, scheme))
			check(b.t, os.WriteFile(file, b.call("Page.captureScreenshot", object{}).Data, 0o644))
		}
	}
}
