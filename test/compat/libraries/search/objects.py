"""The queries of redis-om on tags and numbers."""

from redis_om import Field, HashModel, JsonModel, Migrator, get_redis_connection
from savers import expect

ALBUMS = [
    ("Blue", 1970, False),
    ("Hejira", 1976, False),
    ("Shadows & Light", 1980, True),
    ("Shine", 2007, False),
    ("Sold", 1999, True),
]


class Job:
    def __init__(self, model):
        self.model = model

    def find(self, key, *conditions):
        return self.model.find(self.model.batch == key, *conditions)

    def expect_years(self, key, conditions, years):
        expect(key, [album.year for album in self.find(key, *conditions).sort_by("year").all(batch_size=3)], years)

    def write(self, key):
        for title, year, live in ALBUMS:
            self.model(batch=key, title=title, year=year, live=live).save()
        self.find(key, self.model.title == "Blue").update(year=1971)
        for album in self.find(key, self.model.title == "Sold").all():
            self.model.delete(album.pk)

    def check(self, key):
        album = self.model
        self.expect_years(key, [], [1971, 1976, 1980, 2007])
        self.expect_years(key, [album.title == "Shadows & Light"], [1980])
        self.expect_years(key, [album.year > 1971, album.year <= 1980], [1976, 1980])
        self.expect_years(key, [album.year != 1976, album.title != "Shine"], [1971, 1980])
        self.expect_years(key, [album.title << ["Blue", "Shine", "Sold"]], [1971, 2007])
        self.expect_years(key, [(album.year < 1976) | (album.live == True)], [1971, 1980])
        expect(key, (self.find(key).count(), self.find(key).sort_by("-year").first().title), (4, "Shine"))
        rows = self.find(key, album.year >= 1980).sort_by("year").values("year", "live").all()
        expect(key, rows, [{"year": 1980, "live": True}, {"year": 2007, "live": False}])

    def finish(self, key):
        self.find(key).delete()
        self.expect_years(key, [], [])


def model_of(base, url, name):
    class Album(base, index=True):
        batch: str = Field(index=True)
        title: str = Field(index=True)
        year: int = Field(index=True, sortable=True)
        live: bool = Field(index=True)

        class Meta:
            database = get_redis_connection(url=url, decode_responses=True)
            global_key_prefix = name
            model_key_prefix = base.__name__

    # redis-om remembers only the newest class of a name.
    Migrator().run()
    return Album


def object_jobs(url, name):
    return {base.__name__: Job(model_of(base, url, name)) for base in (HashModel, JsonModel)}
