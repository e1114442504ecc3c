// The queries of redis-om on tags and numbers.
import { deepEqual } from "node:assert/strict";
import { Repository, Schema } from "redis-om";

const FIELDS = {
  batch: { type: "string" },
  title: { type: "string" },
  year: { type: "number", sortable: true },
  live: { type: "boolean" },
  bought: { type: "date" },
  genres: { type: "string[]" },
};
const ALBUMS = [
  ["Blue", 1970, false, ["folk"]],
  ["Hejira", 1976, false, ["folk", "jazz"]],
  ["Shadows & Light", 1980, true, ["jazz"]],
  ["Shine", 2007, false, ["pop"]],
  ["Sold", 1999, true, ["folk"]],
];

function jobOf(albums) {
  const of = (id) => albums.search().where("batch").equals(id);
  const expectYears = async (search, years) => {
    const found = await search.sortAscending("year").returnAll({ pageSize: 3 });
    deepEqual([search.query, found.map(({ year }) => year)], [search.query, years]);
  };
  return {
    async write(id) {
      for (const [title, year, live, genres] of ALBUMS)
        await albums.save({ batch: id, title, year, live, genres, bought: new Date(Date.UTC(year + 1, 0)) });
      const blue = await of(id).and("title").equals("blue").returnFirst();
      deepEqual([id, blue?.year], [id, 1970]);
      await albums.save({ ...blue, year: 1971 });
      await albums.remove(await of(id).and("title").equals("Sold").returnAllIds());
    },
    async check(id) {
      await expectYears(of(id), [1971, 1976, 1980, 2007]);
      await expectYears(of(id).and("title").equals("Shadows & Light"), [1980]);
      await expectYears(of(id).and("year").between(1971, 1980).and("live").false(), [1971, 1976]);
      await expectYears(of(id).and("genres").does.not.contain("folk"), [1980, 2007]);
      await expectYears(of(id).and("genres").containsOneOf("pop", "folk"), [1971, 1976, 2007]);
      await expectYears(of(id).and("bought").after(new Date("1980-01-01")), [1980, 2007]);
      await expectYears(
        of(id).and((either) => either.where("year").lt(1976).or("live").true()),
        [1971, 1980],
      );
      deepEqual([id, await of(id).count(), (await of(id).max("year"))?.title], [id, 4, "Shine"]);
    },
    async finish(id) {
      await albums.remove(await of(id).returnAllIds());
      await expectYears(of(id), []);
    },
  };
}

export async function objectJobs(client, name) {
  const jobs = {};
  for (const dataStructure of ["HASH", "JSON"]) {
    const albums = new Repository(new Schema(`${name}:${dataStructure}`, FIELDS, { dataStructure }), client);
    await albums.createIndex();
    // node-redis 4 reads this reply by position.
    const { attributes, hashIndexingFailures } = await client.ft.info(`${name}:${dataStructure}:index`);
    deepEqual([attributes.map(({ attribute }) => attribute), hashIndexingFailures], [Object.keys(FIELDS), 0]);
    jobs[dataStructure] = jobOf(albums);
  }
  return jobs;
}
