"""The vector store, semantic cache and chat history of langchain-redis."""

from common import *
from langchain_core.embeddings import Embeddings
from langchain_core.outputs import Generation
from langchain_redis import RedisChatMessageHistory, RedisSemanticCache, RedisVectorStore
from redisvl.query.filter import Num, Tag


class Model(Embeddings):
    embed_documents = staticmethod(embed_many)
    embed_query = staticmethod(embed)


METADATA = [{"name": "user", "type": "tag"}, {"name": "year", "type": "numeric"}]
store = RedisVectorStore(Model(), index_name="documents", redis_url=URL, metadata_schema=METADATA)
cache = RedisSemanticCache(Model(), redis_url=URL)
chats = {user: RedisChatMessageHistory(user, redis_url=URL) for user in ("ann", "bob")}


def texts(documents):
    return [document.page_content for document in documents]


def write():
    metadata = [{"user": note["user"], "year": note["year"]} for note in NOTES]
    store.add_texts(list(TEXTS.values()), metadata, ids=list(TEXTS))
    cache.update("What is the capital of France?", "model", [Generation(text="Paris")])
    for note in NOTES:
        chats[note["user"]].add_user_message(note["text"])


def check():
    [(document, score)] = store.similarity_search_with_score(FOOD, k=1)
    expect((document.page_content, document.metadata["user"]), (TEXTS["nuts"], "ann"))
    expect_close(score, distance(FOOD, TEXTS["nuts"]))
    expect(texts(store.similarity_search(PET, 1, (Tag("user") == "ann") & (Num("year") < 2022))), [TEXTS["dog"]])
    # Without diversity, the second would be the other pet.
    first, second = texts(store.max_marginal_relevance_search(PET, k=2, lambda_mult=0.1))
    expect((first, second == TEXTS["dog"]), (TEXTS["cat"], False))
    expect(texts(store.as_retriever(search_kwargs={"k": 2}).invoke(PET)), [TEXTS["cat"], TEXTS["dog"]])
    expect([answer.text for answer in cache.lookup("Which city is France's capital?", "model")], ["Paris"])
    expect(cache.lookup("How do I bake bread?", "model"), None)
    expect([message.content for message in chats["bob"].messages], [TEXTS["cat"], TEXTS["music"]])
    expect([message["content"] for message in chats["ann"].search_messages("gardens")], [TEXTS["dog"]])


def change():
    store.delete(["cat"])
    store.add_texts([NEW_TEXT])
    expect(texts(store.similarity_search(PET, 1) + store.similarity_search(NEW_QUESTION, 1)), [TEXTS["dog"], NEW_TEXT])
    chats["ann"].clear()
    expect([len(chat) for chat in chats.values()], [0, 2])
