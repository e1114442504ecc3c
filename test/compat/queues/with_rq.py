"""Runs an RQ worker, and enqueues the jobs of the standard input. See test/harness/network/queue-program.ts."""

import os
import subprocess
import sys

from redis import Redis
from rq import Queue, get_current_job


def say(line):
    os.write(1, f"{line}\n".encode())


def work(job):
    try:
        get_current_job().connection.incr("count:RQ")
    except Exception as error:
        say(f"error {error!r}")
    say(f"ran {job}")


if __name__ == "__main__":
    url = os.environ["REDIS_URL"]
    rq = os.path.join(os.path.dirname(sys.executable), "rq")
    subprocess.Popen([rq, "worker", "--quiet", "--url", url], stdin=subprocess.DEVNULL, cwd=sys.path[0])
    queue = Queue(connection=Redis.from_url(url))
    for job in map(str.strip, sys.stdin):
        try:
            queue.enqueue("with_rq.work", job)
            say(f"pushed {job}")
        except Exception as error:
            say(f"error {error!r}")
