"""A worker's process carries out tasks; the server is both the broker and the store of results."""
import subprocess
import sys

from celery import chord

from tasks import add, app, broken, flaky, total

worker = subprocess.Popen([sys.executable, "-m", "celery", "-A", "tasks", "worker", "--pool=solo", "--without-mingle"])
try:
    def check(result, want):
        got = result.get(timeout=60, propagate=False)
        assert repr(got) == want, (got, want)

    check(add.delay(1, 2), "3")
    check((add.s(1, 2) | add.s(4)).apply_async(priority=5), "7")
    check(chord(add.s(i, i) for i in range(10))(total.s()), "90")
    check(flaky.delay(), "1")
    check(broken.delay(), "KeyError('as it should')")
    # Remote control goes by pub/sub, its answers by a list.
    answers = app.control.ping(timeout=60, limit=1)
    assert [list(a.values()) for a in answers] == [[{"ok": "pong"}]], answers
finally:
    worker.kill()
    worker.wait()
print("all is well")
