"""LlamaIndex's vector store."""

from common import *
from llama_index.core import Document, VectorStoreIndex
from llama_index.core.embeddings import BaseEmbedding
from llama_index.core.vector_stores import MetadataFilter, MetadataFilters
from llama_index.vector_stores.redis import RedisVectorStore
from redisvl.schema import IndexSchema


class Model(BaseEmbedding):
    def _get_text_embedding(self, text):
        return embed(text)

    def _get_query_embedding(self, query):
        return embed(query)

    async def _aget_query_embedding(self, query):
        return embed(query)


KINDS = {"id": "tag", "doc_id": "tag", "text": "text", "user": "tag", "year": "numeric"}
FIELDS = [{"name": name, "type": kind} for name, kind in KINDS.items()]
VECTOR = {"name": "vector", "type": "vector", "attrs": {"dims": DIMENSIONS, "algorithm": "hnsw"}}
schema = IndexSchema.from_dict({"index": {"name": "nodes", "prefix": "nodes"}, "fields": [*FIELDS, VECTOR]})
index = VectorStoreIndex.from_vector_store(RedisVectorStore(schema, redis_url=URL), embed_model=Model())


def insert(note):
    metadata = {"user": note["user"], "year": note["year"]}
    document = Document(id_=note["id"], text=note["text"], metadata=metadata, excluded_embed_metadata_keys=[*metadata])
    index.insert(document)


def best(question, *conditions):
    filters = [MetadataFilter(key=key, operator=operator, value=value) for key, operator, value in conditions]
    [found] = index.as_retriever(similarity_top_k=1, filters=MetadataFilters(filters=filters)).retrieve(question)
    return found


def write():
    for note in NOTES:
        insert(note)


def check():
    expect((best(FOOD).text, best(FOOD).metadata), (TEXTS["nuts"], {"user": "ann", "year": 2019}))
    expect_close(best(FOOD).score, 1 - distance(FOOD, TEXTS["nuts"]))
    expect([best(PET).text, best(PET, ("user", "==", "ann"), ("year", ">", 2019)).text], [TEXTS["cat"], TEXTS["dog"]])
    expect(best(PET, ("text", "text_match", "violin")).text, TEXTS["music"])


def change():
    index.delete_ref_doc("cat")
    insert(NOTES[0] | {"id": "trip", "text": NEW_TEXT})
    expect([best(PET).text, best(NEW_QUESTION).text], [TEXTS["dog"], NEW_TEXT])
