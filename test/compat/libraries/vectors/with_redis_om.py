"""The queries of redis-om on text, places and vectors."""

import struct

from common import *
from redis_om import Coordinates, Field, GeoFilter, JsonModel, KNNExpression, Migrator, get_redis_connection
from redis_om import VectorFieldOptions as Options

COSINE = Options.flat(type=Options.TYPE.FLOAT32, dimension=DIMENSIONS, distance_metric=Options.DISTANCE_METRIC.COSINE)


class Note(JsonModel, index=True):
    user: str = Field(index=True)
    year: int = Field(index=True, sortable=True)
    text: str = Field(index=True, full_text_search=True)
    place: Coordinates = Field(index=True)
    vector: list[float] = Field(vector_options=COSINE)
    score: float | None = Field(None, index=False)

    class Meta:
        database = get_redis_connection(url=URL, decode_responses=True)


Migrator().run()


def save(note):
    longitude, latitude = map(float, note["place"].split(","))
    fields = {name: note[name] for name in ("user", "year", "text")}
    Note(pk=note["id"], place=(latitude, longitude), vector=embed(note["text"]), **fields).save()


def ids(*conditions):
    return [note.pk for note in Note.find(*conditions).sort_by("year").all()]


def nearest(question, *conditions):
    vector = struct.pack(f"<{DIMENSIONS}f", *embed(question))
    knn = KNNExpression(k=1, vector_field=Note.vector, score_field=Note.score, reference_vector=vector)
    [note] = Note.find(*conditions, knn=knn).all()
    return note


def write():
    for note in NOTES:
        save(note)


def check():
    expect([ids(Note.text % word) for word in ("gardens", "runs")], [["dog", "cat"], ["sport"]])
    expect(ids(Note.place == GeoFilter(longitude=13.4, latitude=52.5, radius=10, unit="km")), ["nuts", "cat"])
    expect([nearest(PET).pk, nearest(PET, Note.user == "ann").pk], ["cat", "dog"])
    expect_close(nearest(FOOD).score, distance(FOOD, TEXTS["nuts"]))


def change():
    save(NOTES[0] | {"text": NEW_TEXT, "place": "139.69,35.69"})
    Note.delete("cat")
    expect((nearest(NEW_QUESTION).pk, ids(Note.text % "garden")), ("nuts", ["dog"]))
    expect(ids(Note.place == GeoFilter(longitude=13.4, latitude=52.5, radius=50, unit="km")), ["dog"])
