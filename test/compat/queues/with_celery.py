"""Runs a Celery worker, and enqueues the jobs of the standard input. See test/harness/network/queue-program.ts."""

import os
import subprocess
import sys

from celery import Celery
from redis import Redis

app = Celery("with_celery", broker=os.environ["REDIS_URL"])
redis = Redis.from_url(os.environ["REDIS_URL"])


def say(line):
    os.write(1, f"{line}\n".encode())


@app.task(name="work")
def work(job):
    try:
        redis.incr("count:Celery")
    except Exception as error:
        say(f"error {error!r}")
    say(f"ran {job}")


if __name__ == "__main__":
    subprocess.Popen([sys.executable, "-m", "celery", "-A", "with_celery", "worker"], stdin=subprocess.DEVNULL, cwd=sys.path[0])
    for job in map(str.strip, sys.stdin):
        try:
            work.delay(job)
            say(f"pushed {job}")
        except Exception as error:
            say(f"error {error!r}")
