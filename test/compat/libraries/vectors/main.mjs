// main.mjs STEPS JOB... is like main.py, for LangGraph's store and redis-om.
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";

const NOTES = JSON.parse(readFileSync(new URL("notes.json", import.meta.url), "utf8"));
const NEW_TEXT = "I fly to Tokyo in May";
const client = await createClient({ url: "redis://127.0.0.1:6379" }).connect();

async function embedDocuments(input) {
  const reply = await fetch("http://127.0.0.1:8000/v1/embeddings", { method: "POST", body: JSON.stringify({ input }) });
  return (await reply.json()).data.map(({ embedding }) => embedding);
}

/** A search by meaning uses only the first part of a namespace, so that part names the user. */
async function langgraph() {
  const store = new RedisStore(client, { index: { dims: 384, embed: { embedDocuments } } });
  await store.setup();
  const keys = async (namespace, options) => (await store.search(namespace, options)).map(({ key }) => key);
  return {
    async write() {
      for (const { id, user, text, year } of NOTES) await store.put([user, "notes"], id, { text, year });
    },
    async check() {
      deepEqual((await store.get(["ann", "notes"], "dog")).value, { text: NOTES[1].text, year: 2020 });
      deepEqual(await store.get(["bob", "notes"], "dog"), null);
      deepEqual((await store.listNamespaces()).map(String), ["ann,notes", "bob,notes"]);
      deepEqual(await keys(["ann"], { filter: { year: { $gt: 2020 } } }), ["sport", "job"]);
      deepEqual(await keys(["ann"], { query: "Where is the cat?", limit: 1 }), ["dog"]);
      deepEqual(await keys([], { query: "Where is the cat?", limit: 2 }), ["cat", "dog"]);
      const [same] = await store.search(["bob"], { query: NOTES[5].text, limit: 1 });
      ok(same.score > 0.999, `${same.score}`);
    },
    async change() {
      await store.put(["bob", "notes"], "music", { text: NEW_TEXT });
      await store.delete(["bob", "notes"], "cat");
      deepEqual(await keys(["bob"]), ["music"]);
      deepEqual(await keys([], { query: "Any travel plans for Japan?", limit: 1 }), ["music"]);
    },
  };
}

async function objects(dataStructure) {
  const fields = { text: { type: "text" }, place: { type: "point" }, year: { type: "number", sortable: true } };
  const notes = new Repository(new Schema(`note-${dataStructure}`, fields, { dataStructure }), client);
  await notes.createIndex();
  const where = (field) => notes.search().where(field);
  const inBerlin = () => where("place").inRadius((circle) => circle.origin(13.4, 52.5).radius(10).kilometers);
  const expectYears = async (search, years) => {
    const found = await search.sortAscending("year").returnAll();
    deepEqual([search.query, found.map(({ year }) => year)], [search.query, years]);
  };
  return {
    async write() {
      for (const { id, text, year, place } of NOTES) {
        const [longitude, latitude] = place.split(",").map(Number);
        await notes.save(id, { text, year, place: { longitude, latitude } });
      }
    },
    async check() {
      await expectYears(where("text").matches("gardens"), [2020, 2023]);
      await expectYears(where("text").matchesExactly("garden shed"), [2023]);
      await expectYears(where("text").matches("hospitel", { fuzzyMatching: true }), [2021]);
      await expectYears(inBerlin(), [2019, 2023]);
      await expectYears(inBerlin().and("text").does.not.match("peanut"), [2023]);
    },
    async change() {
      await notes.save({ ...(await notes.fetch("nuts")), text: NEW_TEXT });
      await notes.remove("cat");
      await expectYears(inBerlin().and("text").matches("tokyo"), [2019]);
      await expectYears(where("text").matches("garden"), [2020]);
    },
  };
}

const JOBS = { langgraph, hashes: () => objects("HASH"), json: () => objects("JSON") };
const [steps, ...names] = process.argv.slice(2);
for (const name of names) {
  const job = await JOBS[name]();
  for (const step of steps.split(",")) await job[step]();
  console.log(`ok: ${name}`);
}
await client.quit();
