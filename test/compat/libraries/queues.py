"""queues.py URL runs tasks with each library that queues work, configured as for any Redis."""

import asyncio
import operator
import os
import sys
import traceback

import dramatiq
from celery import Celery, chord
from celery.contrib.testing.worker import start_worker
from dramatiq.brokers.redis import RedisBroker
from dramatiq.rate_limits import ConcurrentRateLimiter, WindowRateLimiter
from dramatiq.rate_limits.backends import RedisBackend as LimiterBackend
from dramatiq.results import Results
from dramatiq.results.backends import RedisBackend
from huey import RedisHuey
from redis import Redis
from rq import Queue, SimpleWorker
from taskiq.api import run_receiver_task
from taskiq_redis import RedisAsyncResultBackend, RedisStreamBroker

URL = sys.argv[1]
SUMS = [1, 2, 3, 4, 5]


def add(one, other):
    return one + other


def total(numbers):
    return sum(numbers)


def celery():
    app = Celery("celery", broker=URL, backend=URL)
    task, summing = app.task(add), app.task(total)
    with start_worker(app, perform_ping_check=False, pool="solo", loglevel="ERROR"):
        results = [task.delay(number, 1) for number in range(5)]
        assert [result.get(timeout=60) for result in results] == SUMS
        # Each priority is a list of its own, and a chord counts its results in a transaction over several keys.
        parts = [task.s(number, 1).set(priority=2 * number) for number in range(5)]
        assert chord(parts)(summing.s()).get(timeout=60) == sum(SUMS)


def huey():
    queue = RedisHuey("huey", url=URL)
    task = queue.task()(add)
    consumer = queue.create_consumer(workers=2, periodic=False, scheduler_interval=1)
    consumer.start()
    try:
        results = [task(number, 1) for number in range(5)]
        assert [result.get(blocking=True, timeout=60) for result in results] == SUMS
        assert task.schedule((6, 1), delay=1).get(blocking=True, timeout=60) == 7
    finally:
        consumer.stop(graceful=True)


def dramatiq_broker():
    broker = RedisBroker(url=URL)
    broker.add_middleware(Results(backend=RedisBackend(url=URL)))
    dramatiq.set_broker(broker)
    task = dramatiq.actor(add, store_results=True)
    worker = dramatiq.Worker(broker, worker_timeout=100)
    worker.start()
    try:
        results = [task.send(number, 1) for number in range(5)]
        assert [result.get_result(block=True, timeout=60_000) for result in results] == SUMS
    finally:
        worker.stop()


def dramatiq_limiters():
    backend = LimiterBackend(url=URL)
    window = WindowRateLimiter(backend, "mails", limit=2, window=60)
    for allowed in (True, True, False):
        with window.acquire(raise_on_failure=False) as acquired:
            assert acquired is allowed
    mutex = ConcurrentRateLimiter(backend, "mutex", limit=1)
    for _ in range(2):
        with mutex.acquire(), mutex.acquire(raise_on_failure=False) as acquired:
            assert not acquired


def rq():
    """Each result is an entry of a stream."""
    connection = Redis.from_url(URL)
    queue = Queue("rq", connection=connection)
    jobs = [queue.enqueue(operator.add, number, 1) for number in range(5)]
    last = queue.enqueue(operator.add, 6, 1, depends_on=jobs)
    SimpleWorker([Queue("urgent", connection=connection), queue], connection=connection).work(burst=True, logging_level="ERROR")
    assert [job.latest_result(timeout=60).return_value for job in jobs] == SUMS
    assert last.latest_result(timeout=60).return_value == 7
    unwanted = [queue.enqueue(operator.add, number, 1) for number in range(5)]
    assert queue.empty() == 5 and connection.exists(*(job.key for job in unwanted)) == 0


def taskiq():
    """Workers are consumers of a group."""

    async def use():
        broker = RedisStreamBroker(url=URL).with_result_backend(RedisAsyncResultBackend(redis_url=URL))
        task = broker.task(task_name="add")(add)
        broker.is_worker_process = True
        await broker.startup()
        worker = asyncio.create_task(run_receiver_task(broker))
        tasks = [await task.kiq(number, 1) for number in range(5)]
        assert [(await sent.wait_result(timeout=60)).return_value for sent in tasks] == SUMS
        worker.cancel()

    asyncio.run(use())


failed = 0
for job in (celery, huey, dramatiq_broker, dramatiq_limiters, rq, taskiq):
    try:
        job()
        print(f"ok: {job.__name__}")
    except Exception:  # A failed job must not stop the others.
        failed += 1
        print(f"FAILED: {job.__name__}: {traceback.format_exc()}")
sys.stdout.flush()
# Their threads may still wait for work.
os._exit(failed)
