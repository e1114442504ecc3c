"""A long-term memory for an agent, which recalls a user's notes by their meaning.

Usage: memory.py remember USER TEXT
       memory.py recall USER QUESTION
"""

import hashlib
import os
import sys

from huggingface_hub import hf_hub_download
from onnxruntime import InferenceSession
from redis import Redis, ResponseError
from redis.commands.search.query import Query
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
SCHEMA = "user TAG CASESENSITIVE text TEXT vector VECTOR FLAT 6 TYPE FLOAT32 DIM 384 DISTANCE_METRIC COSINE"

tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json")).compile()
model = InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"))
client = Redis.from_url(os.environ.get("REDIS_URL", "redis://127.0.0.1:6379"))


def embed(text):
    """Returns 384 floats as bytes. Texts with similar meanings get similar vectors."""
    tokens = tokenizer.encode(text)
    inputs = {"input_ids": tokens.ids, "attention_mask": tokens.attention_mask, "token_type_ids": tokens.type_ids}
    states = model.run(None, {name: [row] for name, row in inputs.items()})[0][0]
    return states[: sum(tokens.attention_mask)].mean(axis=0).tobytes()


def create_index():
    try:
        client.execute_command(f"FT.CREATE memories ON HASH PREFIX 1 memory: SCHEMA {SCHEMA}")
    except ResponseError as error:
        if "already exists" not in str(error):
            raise


def remember(user, text):
    """The key depends on the text, so it is safe to repeat the call."""
    key = f"memory:{user}:{hashlib.sha256(text.encode()).hexdigest()}"
    client.hset(key, mapping={"user": user, "text": text, "vector": embed(text)})


def recall(user, question):
    """Returns the user's three notes that fit the question best. An agent adds them to its prompt."""
    query = Query("@user:{$user}=>[KNN 3 @vector $vector AS distance]").sort_by("distance").return_field("text")
    found = client.ft("memories").search(query.dialect(2), {"user": user, "vector": embed(question)})
    return [note.text for note in found.docs]


if __name__ == "__main__":
    create_index()
    match sys.argv[1:]:
        case ["remember", user, text]:
            remember(user, text)
        case ["recall", user, question]:
            for note in recall(user, question):
                print(note)
        case _:
            sys.exit(__doc__)
