"""mem0 without a language model. It drops and recreates its index at each start."""

from common import *
from mem0 import Memory

LOCAL = {"provider": "openai", "config": {"openai_base_url": MODEL_URL, "api_key": "unused"}}
STORE = {"provider": "redis", "config": {"redis_url": URL, "embedding_model_dims": DIMENSIONS}}
memory = Memory.from_config({"vector_store": STORE, "embedder": LOCAL, "llm": LOCAL})


def best(question, user):
    return memory.search(question, filters={"user_id": user}, top_k=1)["results"][0]


def all_of(user):
    return sorted(item["memory"] for item in memory.get_all(filters={"user_id": user})["results"])


def write():
    for note in NOTES:
        memory.add(note["text"], user_id=note["user"], metadata={"year": note["year"]}, infer=False)


def check():
    expect((best(FOOD, "ann")["memory"], best(FOOD, "ann")["metadata"]["year"]), (TEXTS["nuts"], 2019))
    expect([best(PET, user)["memory"] for user in ("ann", "bob")], [TEXTS["dog"], TEXTS["cat"]])
    expect(all_of("bob"), [TEXTS["music"], TEXTS["cat"]])
    # A word in common adds its BM25 score.
    [found] = memory.search("violin", filters={"user_id": "bob"}, top_k=1, explain=True)["results"]
    expect((found["memory"], found["score_details"]["bm25_score"] > 0), (TEXTS["music"], True))


def change():
    memory.update(best(INSTRUMENT, "bob")["id"], NEW_TEXT)
    expect(best(NEW_QUESTION, "bob")["memory"], NEW_TEXT)
    memory.delete(best(PET, "bob")["id"])
    memory.delete_all(user_id="ann")
    expect((all_of("ann"), all_of("bob")), ([], [NEW_TEXT]))
