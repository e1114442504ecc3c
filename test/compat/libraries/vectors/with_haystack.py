"""Haystack's document store for Valkey, with the synchronous and the asynchronous client of valkey-glide."""

import asyncio

from common import *
from haystack import Document
from haystack_integrations.components.retrievers.valkey import ValkeyEmbeddingRetriever
from haystack_integrations.document_stores.valkey import ValkeyDocumentStore

# The default timeout of 500 ms would end a failover.
store = ValkeyDocumentStore(
    [("127.0.0.1", 6379)],
    request_timeout=90_000,
    index_name="haystack",
    embedding_dim=DIMENSIONS,
    metadata_fields={"user": str, "year": int},
)
retriever = ValkeyEmbeddingRetriever(document_store=store, top_k=2)


def document(note):
    meta = {"user": note["user"], "year": note["year"]}
    return Document(id=note["id"], content=note["text"], meta=meta, embedding=embed(note["text"]))


def where(*conditions):
    listed = [{"field": f"meta.{field}", "operator": sign, "value": value} for field, sign, value in conditions]
    return {"operator": "AND", "conditions": listed}


def nearest(question, filters=None):
    return retriever.run(embed(question), filters)["documents"]


def ids(documents):
    return [found.id for found in documents]


async def search_asynchronously():
    expect(ids((await retriever.run_async(embed(PET)))["documents"]), ["cat", "dog"])
    await store.close_async()


def write():
    expect(store.count_documents(), 0)
    expect(store.write_documents([document(note) for note in NOTES]), len(NOTES))
    # The index has no prefix, so this count will include the JSON documents that later jobs write.
    expect(store.count_documents(), len(NOTES))


def check():
    best = nearest(FOOD)[0]
    expect((best.content, best.meta), (TEXTS["nuts"], {"user": "ann", "year": 2019}))
    expect_close(sum(x * y for x, y in zip(best.embedding, embed(best.content))), 1)
    expect_close(best.score, distance(FOOD, TEXTS["nuts"]))
    expect(ids(nearest(PET)), ["cat", "dog"])
    expect(ids(nearest(PET, where(("user", "==", "ann"), ("year", "<", 2021)))), ["dog", "nuts"])
    expect(sorted(ids(store.filter_documents())), sorted(TEXTS))
    expect(sorted(ids(store.filter_documents(where(("user", "!=", "ann"))))), ["cat", "music"])
    expect(sorted(ids(store.filter_documents(where(("year", "in", [2019, 2021]))))), ["job", "nuts"])
    asyncio.run(search_asynchronously())


def change():
    store.delete_documents(["cat"])
    store.write_documents([document(NOTES[0] | {"text": NEW_TEXT})])
    expect([nearest(PET)[0].id, nearest(NEW_QUESTION)[0].content], ["dog", NEW_TEXT])
    expect(store.update_by_filter(where(("year", "==", 2020)), {"user": "bob"}), 1)
    expect(store.delete_by_filter(where(("user", "==", "bob"))), 2)
    expect(sorted(ids(store.filter_documents())), ["job", "nuts", "sport"])
