/** Aliases, FT.ALTER and FT.TAGVALS on real shards. */

import { groupId } from "sherd/core/base";
import { MOVE_LIMITS } from "sherd/core/replication/replica";
import { expect, test } from "vitest";
import { Failure, showReply } from "../checkers/model/index.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";

/** Both kinds of keys have the field, but only one of the two indexes has. */
const SUM = "FT.AGGREGATE a * LOAD 1 @n GROUPBY 0 REDUCE SUM 1 @n AS s";
const COUNT = "FT.SEARCH a * LIMIT 0 0";

test("a search through a moving alias sees one index whole, also while the old one is dropped", () => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 3 } });
  const OTHER = "FT.CREATE j PREFIX 1 e: SCHEMA t TAG";
  run.fill(30);
  run.ask(...Array.from({ length: 7 }, (_, at) => `HSET e:${at} t b n 1`), CREATE, OTHER, "FT.ALIASADD a i");
  const moves = ["FT.ALIASUPDATE a j", "FT.ALIASUPDATE a i", "FT.DROPINDEX j", OTHER];
  const changes = Array.from({ length: 8 }, () => moves).flat();
  const mover = run.post(changes);
  const readers: ReturnType<typeof run.post>[] = [];
  while (mover.replies.length < changes.length) {
    readers.push(run.post([COUNT, "FT.TAGVALS a t", "FT.INFO a", SUM], run.cluster.hosts[readers.length % 3]));
    run.runFor(5);
  }
  const replies = readers.flatMap(({ wait }) => wait().map((reply) => showReply(reply)));
  const seen = new Set(replies.filter((reply) => !reply.startsWith("[index_name")));
  expect([...seen].sort()).toEqual(["[1 [s 435]]", "[1 [s 7]]", "[30]", "[7]", "[a]", "[b]"]);
  expect(new Set(mover.wait().map((reply) => showReply(reply)))).toEqual(new Set(["OK"]));
});

test("an alias survives a restart, stands for its index in every command, and goes with it", () => {
  const run = new SearchScenario({ cluster: { shards: 2 } });
  run.fill(5);
  run.ask(CREATE, "FT.ALIASADD a i", "FT.ALIASADD b i", "FT.ALTER b SCHEMA ADD u TAG");
  run.flush();
  run.restart();
  expect([run.ask(COUNT), run.ask("FT._LIST")]).toEqual(["[5]", "[i]"]);
  expect(run.ask("FT.INFO a")).toMatch(/^\[index_name\W+i\W.*identifier\W+u\W.*aliases\W+a\W+b\]\]$/);
  expect([run.ask("FT.DROPINDEX b DD"), run.ask("DBSIZE")]).toEqual(["OK", "0"]);
  expect(run.ask(CREATE, COUNT)).toContain("no such index");
});

test("concurrent alterations both count, and the next search waits for the existing keys", () => {
  const run = new SearchScenario({ cluster: { nodes: 3, shards: 2 } });
  run.fill(60, "t a u b v c");
  run.ask(CREATE);
  const clients = ["u", "v"].map((name, at) =>
    run.post(
      [`FT.ALTER i SCHEMA ADD ${name} TAG`, `FT.SEARCH i @${name}:{b|c} LIMIT 0 0 DIALECT 2`],
      run.cluster.hosts[at],
    ),
  );
  expect(clients.map(({ wait }) => wait().map((reply) => showReply(reply)))).toEqual([
    ["OK", "[60]"],
    ["OK", "[60]"],
  ]);
  expect(run.ask("FT.SEARCH i @u:{b}@v:{c}@t:{a} LIMIT 0 0 DIALECT 2")).toBe("[60]");
});

const tagsOf = (run: SearchScenario): string[] => (run.post(["FT.TAGVALS i t"]).wait()[0] as unknown[]).map(String);

test("FT.TAGVALS lists the tags of the current documents, however they are spread over segments", () => {
  const run = new SearchScenario({ cluster: { shards: 2 } });
  const random = run.world.random.stream("tags");
  const model = new Map<string, string[]>();
  run.ask("FT.CREATE i PREFIX 1 d: SCHEMA t TAG INDEXMISSING n NUMERIC", "HSET d:none n 1", "HSET d:bad t bad n x");
  for (let round = 0; round < 30; round += 1) {
    const writes = Array.from({ length: 20 }, () => {
      const key = `d:${random.below(120)}`;
      const tags = [`often${round >> 3}`, `rare${random.below(400)}`];
      if (round < 24 && random.below(4) > 0) model.set(key, tags);
      else model.delete(key);
      return model.has(key) ? `HSET ${key} t ${tags.join().toUpperCase()}` : `DEL ${key}`;
    });
    run.ask(...writes);
    expect(tagsOf(run)).toEqual([...new Set([...model.values()].flat())].sort());
  }
  run.ask(...[...model.keys()].map((key) => `DEL ${key}`));
  expect(tagsOf(run)).toEqual([]);
});

test("FT.TAGVALS lists a tag once, also in a reply that is encoded in parts", () => {
  const run = new SearchScenario({ cluster: { shards: 2 } });
  const tags = Array.from({ length: 2_500 }, (_, at) => `t${at}`).sort();
  run.ask(CREATE, `HSET d:{a} t ${tags.slice(0, 2_000).join()}`, `HSET d:{b} t ${tags.slice(500).join()}`);
  expect(tagsOf(run)).toEqual(tags);
});

test("FT.TAGVALS leaves out expired keys and fields before they are deleted, and fails rather than cut a tag", () => {
  const run = new SearchScenario({ limits: { blockBytes: 4_096 } });
  run.ask(CREATE, "DEBUG SET-ACTIVE-EXPIRE 0", "HSET d:1 t key", "HSET d:2 t field n 1", "HSET d:3 t stays n 1");
  run.ask("PEXPIRE d:1 500", "HPEXPIRE d:2 500 FIELDS 1 t", "HPEXPIRE d:3 500 FIELDS 1 n");
  expect(tagsOf(run)).toEqual(["field", "key", "stays"]);
  run.runFor(1_000);
  expect([tagsOf(run), run.ask("DBSIZE")]).toEqual([["stays"], "3"]);
  expect(run.ask(`HSET d:4 t ${"x".repeat(40_000)}`, "FT.TAGVALS i t")).toContain("cannot be listed");
  expect(["i n", "i x", "j t"].map((args) => run.ask(`FT.TAGVALS ${args}`))).toEqual([
    "-Not a tag field",
    "-No such field",
    "-Unknown Index name",
  ]);
});

test("FT.TAGVALS shows no tag of the rows that a shard has but does not own", () => {
  const moves = { ...MOVE_LIMITS, chunkBytes: 1_024, chunkRowsMin: 1, chunkRowsMax: 2 };
  const run = new SearchScenario({ sizes: { moves } });
  const keys = Array.from({ length: 40 }, (_, at) => `d:${at}`);
  run.ask(CREATE, "FT.ALIASADD a i", ...keys.map((key) => `HSET ${key} t first`));
  const node = run.host.node!;
  run.host.process!.run(() => node.reshard({ order: { kind: "shards", count: 2 } }, () => undefined));
  run.waitUntil("the order", () => node.map.reshard !== undefined);
  const hasForeignRows = (): boolean =>
    node.replicaOf(groupId(1))!.stateMachine.slotSource!.ownership.report.foreign.length > 0;
  for (let round = 0; node.map.reshard !== undefined || hasForeignRows(); round += 1)
    expect(run.ask(...keys.map((key) => `HSET ${key} t r${round}`), "FT.TAGVALS a t")).toBe(`[r${round}]`);
  expect(node.map.shards).toHaveLength(2);
});

test("the name of a missing index keeps its text, and is never taken for the kind of an error", () => {
  const run = new SearchScenario();
  run.ask("ACL SETUSER u on nopass +@read ~d:*");
  const errors = [
    ["caf\xc3\xa9", new Failure("café:", "no such index")],
    ["my index", new Failure("my", "index: no such index")],
    ["MOVED 1 a:1", new Failure("ERR", "MOVED 1 a:1: no such index")],
    ["TRYAGAIN\nx", new Failure("ERR", "TRYAGAIN x: no such index")],
  ] as const;
  for (const [name, error] of errors) {
    const search = ["FT.SEARCH", name, "*"];
    expect(run.post([search, ["FT.AGGREGATE", name, "*"], "AUTH u x", search]).wait()).toEqual([
      error,
      error,
      "OK",
      error,
    ]);
  }
});
