"""more.py URL is like libraries.py, for libraries that need an older redis-py."""

import asyncio
import sys
import traceback

from arq import create_pool
from arq.connections import RedisSettings
from arq.worker import Retry, Worker, func
from channels_redis.core import RedisChannelLayer
from channels_redis.pubsub import RedisPubSubChannelLayer
from redis_om import HashModel, NotFoundError, get_redis_connection

URL = sys.argv[1]


async def arq():
    async def add(context, one, other):
        if one == 2 and context["job_try"] == 1:
            raise Retry(defer=0.1)
        return one + other

    settings = RedisSettings.from_dsn(URL)
    pool = await create_pool(settings)
    jobs = [await pool.enqueue_job("add", number, 1, _defer_by=number / 10) for number in range(3)]
    worker = Worker([func(add, name="add")], redis_settings=settings, poll_delay=0.05, handle_signals=False)
    working = asyncio.create_task(worker.async_run())
    assert [await job.result(timeout=60, poll_delay=0.05) for job in jobs] == [1, 2, 3]
    working.cancel()
    await asyncio.gather(working, return_exceptions=True)
    await worker.close()


async def use_layer(layer):
    """Sends one message to a channel, and one to a group that a member has left."""
    one, other = await layer.new_channel(), await layer.new_channel()
    await layer.send(one, {"type": "direct"})
    assert await asyncio.wait_for(layer.receive(one), 60) == {"type": "direct"}
    for channel in (one, other):
        await layer.group_add("room", channel)
    await layer.group_send("room", {"type": "first"})
    assert [await asyncio.wait_for(layer.receive(channel), 60) for channel in (one, other)] == [{"type": "first"}] * 2
    await layer.group_discard("room", other)
    await layer.group_send("room", {"type": "second"})
    await layer.send(other, {"type": "third"})
    assert await asyncio.wait_for(layer.receive(one), 60) == {"type": "second"}
    assert await asyncio.wait_for(layer.receive(other), 60) == {"type": "third"}


async def channels_core():
    layer = RedisChannelLayer(hosts=[URL])
    await use_layer(layer)
    await layer.group_add("left", await layer.new_channel())
    await layer.flush()
    assert await layer.connection(0).keys("*asgi*") == []
    await layer.close_pools()


async def channels_pubsub():
    layer = RedisPubSubChannelLayer(hosts=[URL], prefix="pubsub")
    await use_layer(layer)
    await layer.flush()


async def redis_om():
    """Its queries are in search/objects.py."""

    class Album(HashModel, index=True):
        title: str
        year: int

        class Meta:
            database = get_redis_connection(url=URL, decode_responses=True)

    album = Album(title="Blue", year=1971)
    album.save()
    assert Album.get(album.pk) == album
    album.update(year=1972)
    assert Album.get(album.pk).year == 1972
    album.expire(60)
    assert 0 < Album.db().ttl(album.key()) <= 60
    Album.delete(album.pk)
    try:
        Album.get(album.pk)
    except NotFoundError:
        return
    raise AssertionError("it was deleted")


failed = 0
for job in (channels_core, channels_pubsub, redis_om, arq):
    try:
        asyncio.run(job())
        print(f"ok: {job.__name__}")
    except Exception:  # A failed job must not stop the others.
        failed += 1
        print(f"FAILED: {job.__name__}: {traceback.format_exc()}")
sys.exit(failed)
