"""The notes that all jobs store, and the addresses of services.py."""

import json
from pathlib import Path
from urllib.request import urlopen

# redis-py's default timeout of 5 s would end a failover on a busy host.
URL = "redis://127.0.0.1:6379?socket_timeout=90"
MODEL_URL = "http://127.0.0.1:8000/v1"
DIMENSIONS = 384
NOTES = json.loads(Path(__file__).with_name("notes.json").read_text(encoding="utf-8"))
TEXTS = {note["id"]: note["text"] for note in NOTES}
# No question shares a noun or verb with its answer. The nearest note to PET is Bob's, so a filter must change it.
FOOD, PET, INSTRUMENT = "Which food makes me ill?", "Where is the cat?", "Which musical instrument?"
NEW_TEXT, NEW_QUESTION = "I fly to Tokyo in May", "Any travel plans for Japan?"


def embed_many(texts):
    with urlopen(f"{MODEL_URL}/embeddings", json.dumps({"input": list(texts)}).encode()) as reply:
        return [item["embedding"] for item in json.load(reply)["data"]]


def embed(text):
    return embed_many([text])[0]


def distance(one, other):
    """The cosine distance of two texts."""
    return 1 - sum(x * y for x, y in zip(*embed_many([one, other])))


def expect(found, expected):
    assert found == expected, f"{found} instead of {expected}"


def expect_close(found, expected):
    assert abs(float(found) - expected) < 1e-4, f"{found} instead of {expected}"
