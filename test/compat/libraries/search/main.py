"""main.py URL NAME MODE [FILE] is like main.mjs, for the libraries for Python."""

import itertools
import os
import re
import sys
import threading
import traceback
from pathlib import Path

from objects import object_jobs
from savers import check_expiry, saver_jobs

PAUSE_SECONDS = 0.2
URL, NAME, MODE = sys.argv[1:4]
stopped = threading.Event()


def say(line):
    os.write(1, f"{line}\n".encode())


def once(title, job):
    for step in (job.write, job.check, job.finish):
        step(f"{NAME}-{title}")
    say(f"ok: {title}")


def repeat(title, job):
    written = []
    for number in itertools.count():
        key = f"{NAME}-{title}-{number}"
        try:
            job.write(key)
            written.append(key)
            say(f"ok: {title} {key}")
            job.check(key)
            job.check(written[len(written) // 2])
        except AssertionError:
            raise
        except Exception as error:  # The test decides which errors are allowed.
            say(f"error: {title}: {type(error).__name__}: {' '.join(str(error).split())}")
        if stopped.wait(PAUSE_SECONDS):
            break
    for key in written:
        job.check(key)


def finish(title, job):
    keys = re.findall(f"^ok: {title} (.+)", Path(sys.argv[4]).read_text(), re.MULTILINE)
    for key in keys:
        job.check(key)
        say(f"ok: {title} {key}")
    for key in (keys[0], keys[-1]):
        job.finish(key)


def fail(failure):
    traceback.print_exception(failure.exc_value)
    os._exit(1)


threading.excepthook = fail
run = {"once": once, "repeat": repeat, "finish": finish}[MODE]
threads = [threading.Thread(target=run, args=job) for job in (saver_jobs(URL) | object_jobs(URL, NAME)).items()]
for thread in threads:
    thread.start()
if MODE == "repeat":
    sys.stdin.read()
    stopped.set()
for thread in threads:
    thread.join()
if MODE == "once":
    check_expiry(URL, f"{NAME}-expiry")
    say("ok: expiry")
