// main.mjs STEPS JOB... is like main.py, for LangGraph's store, LangChain's vector stores and redis-om.
import { deepEqual, ok } from "node:assert/strict";
import { readFileSync } from "node:fs";
import { RedisStore } from "@langchain/langgraph-checkpoint-redis/store";
import { FluentRedisVectorStore, Num, RedisVectorStore, Tag } from "@langchain/redis";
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

const embeddings = { embedDocuments, embedQuery: async (text) => (await embedDocuments([text]))[0] };

/** `filter` must select Ann's notes, or some of them that include the one about her dog. */
function langchainSteps(store, filter) {
  const documentOf = ({ text, user, year }) => ({ pageContent: text, metadata: { user, year } });
  const years = async (...search) => (await store.similaritySearch(...search)).map(({ metadata }) => metadata.year);
  return {
    async write() {
      for (const at of [0, 2, 4]) await store.addDocuments(NOTES.slice(at, at + 2).map(documentOf));
    },
    async check() {
      deepEqual((await years("Where is the cat?", 9)).sort(), [2019, 2020, 2021, 2022, 2023, 2024]);
      deepEqual(await years("Where is the cat?", 2), [2023, 2020]);
      deepEqual(await years("Where is the cat?", 1, filter), [2020]);
      const [[same, distance]] = await store.similaritySearchWithScore(NOTES[5].text, 1);
      deepEqual([same.pageContent, Math.abs(distance) < 1e-4], [NOTES[5].text, true]);
    },
    async change() {
      const trip = documentOf({ text: NEW_TEXT, user: "bob", year: 2025 });
      await store.addDocuments([trip], { keys: [`${store.keyPrefix}trip`] });
      deepEqual(await years("Any travel plans for Japan?", 1), [2025]);
      await store.delete({ ids: ["trip"] });
      deepEqual((await years("Any travel plans for Japan?", 9)).sort(), [2019, 2020, 2021, 2022, 2023, 2024]);
      await store.delete({ deleteAll: true });
      deepEqual(await client.keys(`${store.keyPrefix}*`), []);
    },
  };
}

/** This store indexes the metadata as escaped JSON, in which a name and its value form one word. */
function langchain() {
  const store = new RedisVectorStore(embeddings, { redisClient: client, indexName: "langchain" });
  return langchainSteps(store, ['"user":"ann"']);
}

function fluent() {
  const customSchema = [
    { name: "user", type: "tag" },
    { name: "year", type: "numeric" },
  ];
  const store = new FluentRedisVectorStore(embeddings, { redisClient: client, indexName: "fluent", customSchema });
  return langchainSteps(store, Tag("user").eq("ann").and(Num("year").gt(2019)));
}

/** `RedisVectorStore` numbers new keys from `num_docs` on, so a count that is too low would overwrite documents. */
function numbered() {
  const store = new RedisVectorStore(embeddings, { redisClient: client, indexName: "numbered" });
  const numbers = (from, count) => Array.from({ length: count }, (_, at) => from + at);
  async function add(from, count) {
    const added = numbers(from, count);
    const documents = added.map((number) => ({ pageContent: `${number}`, metadata: {} }));
    await store.addVectors(
      added.map((number) => [1, number]),
      documents,
    );
  }
  async function expectKept(count) {
    const stored = await Promise.all(
      numbers(0, count).map((number) => client.hGet(`doc:numbered:${number}`, "content")),
    );
    deepEqual(stored, numbers(0, count).map(String));
    deepEqual(Number((await client.ft.info("numbered")).numDocs), count);
  }
  async function addAroundAlter(from, field) {
    await add(from, 900);
    await client.ft.alter("numbered", { [field]: "TAG" });
    for (const step of numbers(0, 20)) await add(from + 900 + step * 5, 5);
    await expectKept(from + 1000);
  }
  return {
    write: () => addAroundAlter(0, "first"),
    check: () => expectKept(1000),
    change: () => addAroundAlter(1000, "second"),
  };
}

const JOBS = { langgraph, langchain, fluent, numbered, hashes: () => objects("HASH"), json: () => objects("JSON") };
const [steps, ...names] = process.argv.slice(2);
for (const name of names) {
  const job = await JOBS[name]();
  for (const step of steps.split(",")) await job[step]();
  console.log(`ok: ${name}`);
}
await client.quit();
