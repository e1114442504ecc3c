"""RedisVL's indexes of hashes and of JSON."""

from common import *
from redisvl.index import SearchIndex
from redisvl.query import AggregateHybridQuery, CountQuery, FilterQuery, TextQuery, VectorQuery, VectorRangeQuery
from redisvl.query.filter import Geo, GeoRadius, Num, Tag, Text
from redisvl.redis.utils import array_to_buffer

ALGORITHMS = {"hash": "flat", "json": "hnsw"}
FIELDS = {"user": "tag", "year": "numeric", "place": "geo", "text": "text"}


def load(index, notes):
    is_hash = index.storage_type.value == "hash"
    for note in notes:
        vector = embed(note["text"])
        index.load([note | {"vector": array_to_buffer(vector, "float32") if is_hash else vector}], id_field="id")


def indexes():
    return [SearchIndex.from_existing(f"notes-{storage}", redis_url=URL) for storage in ALGORITHMS]


def ids(index, query):
    return [row["id"].split(":")[1] for row in index.query(query)]


def nearest(question, count, where=None):
    return VectorQuery(embed(question), "vector", num_results=count, filter_expression=where)


def write():
    for storage, algorithm in ALGORITHMS.items():
        attrs = {"dims": DIMENSIONS, "algorithm": algorithm, "distance_metric": "cosine"}
        fields = [{"name": name, "type": kind} for name, kind in FIELDS.items()]
        schema = {
            "index": {"name": f"notes-{storage}", "prefix": f"notes-{storage}", "storage_type": storage},
            "fields": [*fields, {"name": "vector", "type": "vector", "attrs": attrs}],
        }
        index = SearchIndex.from_dict(schema, redis_url=URL)
        index.create()
        load(index, NOTES)


def check():
    ranked = sorted(TEXTS, key=lambda key: distance(FOOD, TEXTS[key]))
    expect(ranked[0], "nuts")
    for index in indexes():
        expect(ids(index, nearest(FOOD, 4)), ranked[:4])
        expect_close(index.query(nearest(FOOD, 1))[0]["vector_distance"], distance(FOOD, TEXTS["nuts"]))
        expect([ids(index, nearest(PET, 1, where)) for where in (None, Tag("user") == "ann")], [["cat"], ["dog"]])
        radius = (distance(FOOD, TEXTS[ranked[1]]) + distance(FOOD, TEXTS[ranked[2]])) / 2
        expect(ids(index, VectorRangeQuery(embed(FOOD), "vector", distance_threshold=radius)), ranked[:2])
        expect(ids(index, TextQuery("a shed for the garden", "text")), ["cat", "dog"])
        # The vector alone would choose Bob's note.
        hybrid = AggregateHybridQuery("beagle", "text", embed(PET), "vector", alpha=0.3, return_fields=["text"])
        expect([row["text"] for row in index.query(hybrid)[:2]], [TEXTS["dog"], TEXTS["cat"]])
        for where, expected in [
            (Text("text") % "runs", ["sport"]),
            (Text("text") % "%hospitel% | CAFÉ | pea*", ["nuts", "job", "music"]),
            (Text("text") == "garden shed", ["cat"]),
            ((Geo("place") == GeoRadius(13.4, 52.5, 50, "km")) & (Num("year") > 2019), ["dog", "cat"]),
        ]:
            expect(ids(index, FilterQuery(where, return_fields=["year"], sort_by="year")), expected)


def change():
    for index in indexes():
        load(index, [NOTES[0] | {"text": NEW_TEXT}])
        expect(ids(index, nearest(NEW_QUESTION, 1)), ["nuts"])
        expect(ids(index, TextQuery("peanuts", "text")), [])
        index.update_by_filter(Num("year") >= 2022, {"user": "eve"})
        index.drop_by_filter(Tag("user") == "eve")
        expect(index.query(CountQuery()), 3)
        index.delete()
        expect(index.exists(), False)
