"""Runs a Celery worker, and enqueues the jobs of the standard input. See test/harness/network/queue-program.ts."""

import os
import signal
import subprocess
import sys

from celery import Celery
from redis import Redis

app = Celery("with_celery", broker=os.environ["REDIS_URL"])
tag = os.environ.get("QUEUE_TAG", "")
if tag:
    app.conf.broker_transport_options = {"global_keyprefix": tag}
redis = Redis.from_url(os.environ["REDIS_URL"])


def say(line):
    os.write(1, f"{line}\n".encode())


@app.task(name="work")
def work(job):
    try:
        redis.incr(f"count:Celery{tag}")
    except Exception as error:
        say(f"error {error!r}")
    say(f"ran {job}")


def enqueue(job):
    try:
        work.delay(job)
        say(f"pushed {job}")
    except Exception as error:
        say(f"error {error!r}")


if __name__ == "__main__":
    command = [sys.executable, "-m", "celery", "-A", "with_celery", "worker"]
    worker = subprocess.Popen(command, stdin=subprocess.DEVNULL, cwd=sys.path[0], start_new_session=True)
    try:
        for line in sys.stdin:
            enqueue(line.strip())
    finally:
        os.killpg(worker.pid, signal.SIGKILL)
