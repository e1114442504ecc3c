"""cluster.py HOST PORT runs the main documented use of each library that accepts a cluster client."""

import asyncio
import os
import sys

from redis.cluster import RedisCluster
from taskiq.api import run_receiver_task
from taskiq_redis import ListQueueClusterBroker, RedisAsyncClusterResultBackend, RedisStreamClusterBroker
from uses import run_jobs, use_limits, use_lock, use_many

HOST, PORT = sys.argv[1], int(sys.argv[2])
NODES = f"{HOST}:{PORT}"
URL = f"redis://{NODES}"


def redis_py_lock():
    use_lock(RedisCluster(HOST, PORT))


def limits_windows():
    use_limits(f"redis+cluster://{NODES}")


def cachelib_cache():
    from cachelib import RedisClusterCache

    use_many(RedisClusterCache(cluster=NODES, key_prefix="{cachelib}:"))


def flask_caching():
    from flask import Flask
    from flask_caching import Cache

    app = Flask("libraries")
    settings = {"CACHE_TYPE": "RedisClusterCache", "CACHE_REDIS_CLUSTER": NODES, "CACHE_KEY_PREFIX": "{flask}:"}
    cache = Cache(app, config=settings)
    with app.app_context():
        use_many(cache)


def taskiq(make_broker):
    async def use():
        broker = make_broker(url=URL).with_result_backend(RedisAsyncClusterResultBackend(redis_url=URL))

        @broker.task(task_name="add")
        def add(one, other):
            return one + other

        broker.is_worker_process = True
        await broker.startup()
        worker = asyncio.create_task(run_receiver_task(broker))
        tasks = [await add.kiq(number, 1) for number in range(5)]
        assert [(await sent.wait_result(timeout=60)).return_value for sent in tasks] == [1, 2, 3, 4, 5]
        worker.cancel()

    asyncio.run(use())


def taskiq_list():
    taskiq(lambda url: ListQueueClusterBroker(url, queue_name="list"))


def taskiq_stream():
    taskiq(lambda url: RedisStreamClusterBroker(url, queue_name="stream"))


failed = run_jobs((redis_py_lock, limits_windows, cachelib_cache, flask_caching, taskiq_list, taskiq_stream))
# Threads of a broker may still wait for work.
os._exit(failed)
