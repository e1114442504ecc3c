"""LangGraph's stores. The synchronous one writes, and both search."""

import asyncio

from common import *
from langgraph.store.redis import AsyncRedisStore, RedisStore
from redis import Redis

# The store for JavaScript has the default names.
OPTIONS = {
    "index": {"dims": DIMENSIONS, "embed": embed_many, "fields": ["text"]},
    "store_prefix": "items",
    "vector_prefix": "item_vectors",
}
store = RedisStore(Redis.from_url(URL), **OPTIONS)
store.setup()


def keys(*namespace, **options):
    return [item.key for item in store.search(namespace, **options)]


async def check_asynchronously():
    async with AsyncRedisStore(URL, **OPTIONS) as other:
        expect([item.key for item in await other.asearch(("notes", "bob"), query=INSTRUMENT, limit=1)], ["music"])
        expect((await other.aget(("notes", "ann"), "job")).value["text"], TEXTS["job"])


def write():
    for note in NOTES:
        store.put(("notes", note["user"]), note["id"], {"text": note["text"], "year": note["year"]})


def check():
    expect(store.get(("notes", "ann"), "dog").value, {"text": TEXTS["dog"], "year": 2020})
    expect(store.get(("notes", "bob"), "dog"), None)
    expect(sorted(store.list_namespaces()), [("notes", "ann"), ("notes", "bob")])
    expect(keys("notes", filter={"year": 2021}), ["job"])
    expect([keys("notes", user, query=PET, limit=1) for user in ("ann", "bob")], [["dog"], ["cat"]])
    expect_close(store.search(("notes",), query=FOOD, limit=1)[0].score, 1 - distance(FOOD, TEXTS["nuts"]))
    asyncio.run(check_asynchronously())


def change():
    store.put(("notes", "bob"), "music", {"text": NEW_TEXT})
    store.delete(("notes", "bob"), "cat")
    expect(keys("notes", "bob"), ["music"])
    expect([keys("notes", query=question, limit=1) for question in (NEW_QUESTION, PET)], [["music"], ["dog"]])
