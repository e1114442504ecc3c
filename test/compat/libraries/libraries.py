"""libraries.py URL runs the main documented use of each library, configured as for any Redis."""

import asyncio
import sys
import threading
import time
from urllib.parse import urlsplit

import django
import redis
from django.conf import settings
from redis.cache import CacheConfig
from uses import count_under, run_jobs, use_limits, use_lock, use_and_clear

URL = sys.argv[1]


def url_of(database):
    """A user with a password is confined to the database of its URL."""
    return URL if urlsplit(URL).password else f"{URL}/{database}"


def redis_py_lock():
    use_lock(redis.Redis.from_url(URL))


def redis_py_cache():
    cached = redis.Redis.from_url(URL, protocol=3, cache_config=CacheConfig())
    writer = redis.Redis.from_url(URL)

    def lookups():
        return writer.info("commandstats").get("cmdstat_get", {}).get("calls", 0)

    for key in (f"cached:{n}" for n in range(10)):
        for value in (b"old", b"new"):
            writer.set(key, value)
            deadline = time.monotonic() + 10
            while True:
                before = lookups()
                if cached.get(key) == value and lookups() == before:
                    break
                assert time.monotonic() < deadline, f"the cache does not have {value} for {key}"


def limits_windows():
    use_limits(URL)


def django_cache():
    from django.core.cache import cache

    cache.set("visits", 1, timeout=60)
    assert cache.incr("visits", 2) == 3 and cache.get("visits") == 3
    assert cache.add("visits", 9) is False
    cache.set_many({"a": 1, "b": [2]})
    assert cache.get_many(["a", "b", "c"]) == {"a": 1, "b": [2]}
    assert cache.touch("a", 100) and cache.delete("a") and cache.get("a", "none") == "none"


def django_redis():
    from django.core.cache import caches

    cache = caches["django-redis"]
    cache.set("count", 0, timeout=None)
    threads = [threading.Thread(target=lambda: [cache.incr("count") for _ in range(20)]) for _ in range(5)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert cache.get("count") == 100, cache.get("count")
    count_under(lambda: cache.lock("lock:django", timeout=60, sleep=0.01))


def cachelib_cache():
    from cachelib import RedisCache

    use_and_clear(RedisCache(host=redis.Redis.from_url(url_of(3)), key_prefix="cachelib:"))


def flask_caching():
    from flask import Flask
    from flask_caching import Cache

    app = Flask("libraries")
    cache = Cache(app, config={"CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": url_of(4)})
    with app.app_context():
        use_and_clear(cache)
        calls = []
        costly = cache.memoize(60)(lambda x: calls.append(x) or x)
        assert [costly(1), costly(1)] == [1, 1] and calls == [1]


def flask_session():
    import redis
    from flask import Flask, session
    from flask_session import Session

    app = Flask("libraries")
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.Redis.from_url(url_of(5)))
    Session(app)

    @app.get("/")
    def visit():
        session["visits"] = session.get("visits", 0) + 1
        return str(session["visits"])

    client = app.test_client()
    assert [client.get("/").text for _ in range(3)] == ["1", "2", "3"]


def aiocache_cache():
    """It drops the user name of the URL."""
    from aiocache import Cache

    async def use():
        async with Cache.from_url(f"{url_of(6)}?namespace=app") as cache:
            await cache.multi_set([["a", "1"], ["b", "2"]], ttl=60)
            assert await cache.multi_get(["a", "b", "c"]) == ["1", "2", None]
            assert await cache.increment("count", 2) == 2
            assert await cache.clear()
            assert not await cache.exists("a")

    asyncio.run(use())


def backend(name):
    return {"BACKEND": name, "LOCATION": URL}


settings.configure(
    CACHES={
        "default": backend("django.core.cache.backends.redis.RedisCache"),
        "django-redis": backend("django_redis.cache.RedisCache"),
    }
)
django.setup()
JOBS = (
    redis_py_lock,
    redis_py_cache,
    limits_windows,
    django_cache,
    django_redis,
    cachelib_cache,
    flask_caching,
    flask_session,
    aiocache_cache,
)
sys.exit(run_jobs(JOBS))
