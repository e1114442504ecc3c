"""Typical uses of the libraries, independent of the Redis client. libraries.py and cluster.py share them."""

import threading
import time
import traceback

import limits


def count_under(locked):
    """Runs concurrent read-modify-write increments. Without a working lock, some would be lost."""
    seen = {"count": 0}

    def add():
        with locked():
            before = seen["count"]
            time.sleep(0.005)
            seen["count"] = before + 1

    threads = [threading.Thread(target=add) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert seen["count"] == 5, seen


def use_lock(client):
    count_under(lambda: client.lock("lock:py", timeout=60, sleep=0.01))
    lock = client.lock("lock:py", timeout=60)
    assert lock.acquire()
    assert not client.lock("lock:py", blocking=False).acquire()
    lock.extend(60)
    lock.reacquire()
    lock.release()


def use_limits(url):
    storage = limits.storage.storage_from_string(url)
    two = limits.parse("2/minute")
    for strategy in (limits.strategies.FixedWindowRateLimiter, limits.strategies.SlidingWindowCounterRateLimiter):
        limiter = strategy(storage)
        assert [limiter.hit(two, strategy.__name__) for _ in range(3)] == [True, True, False], strategy
        assert limiter.get_window_stats(two, strategy.__name__).remaining == 0


def use_many(cache):
    names = [str(n) for n in range(20)]
    assert cache.set_many({name: name for name in names})
    assert cache.get_many(*names) == names
    cache.delete_many("1", "2")
    assert cache.get("1") is None and cache.get("3") == "3"


def use_and_clear(cache):
    cache.set("a", [1], 60)
    assert not cache.add("a", 2) and cache.get("a") == [1]
    use_many(cache)
    cache.clear()
    assert cache.get("3") is None


def run_jobs(jobs):
    """Runs the jobs, prints each result, and returns the number of failures."""
    failed = 0
    for job in jobs:
        try:
            job()
            print(f"ok: {job.__name__}", flush=True)
        except Exception:  # A failed job must not stop the others.
            failed += 1
            print(f"FAILED: {job.__name__}: {traceback.format_exc()}", flush=True)
    return failed
