/** Searches beside writes of their results, beside each other, and beside builds. */

import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { describe, expect, test } from "vitest";
import { type Argv, type Seen, showReply } from "../checkers/model/index.ts";
import { CREATE, SearchScenario, type SearchSetting } from "../testing/search-scenario.ts";

const SLICED = { admission: { ...ADMISSION_LIMITS, sliceBytes: 1_024 } };
const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

function infoOf(run: SearchScenario, name = "i"): Record<string, Seen> {
  const [reply] = run.post([`FT.INFO ${name}`]).wait() as [Seen[]];
  return Object.fromEntries(times(reply.length / 2, (at) => [reply[2 * at], reply[2 * at + 1]]));
}

/** Holds back the scans of builds until the returned function is called. */
function hold(run: SearchScenario): () => void {
  const held: (() => void)[] = [];
  run.scans.held = held;
  return () => {
    run.scans.held = undefined;
    for (const scan of held) run.host.process!.run(scan);
  };
}

describe("a search whose results change", () => {
  const long = (letter: string): string => letter.repeat(3_000);
  /** Runs the writes after the search has its view, and before it reads its results. */
  function searchAround(
    setup: readonly (string | Argv)[],
    writes: readonly (string | Argv)[],
    setting: SearchSetting = {},
  ) {
    const run = new SearchScenario({ sizes: SLICED, ...setting });
    run.ask(...setup);
    const before = run.ask("FT.SEARCH i *");
    const { oldRows } = run.indexesOn();
    const open = oldRows.open.bind(oldRows);
    const held: (() => void)[] = [];
    let isHeld = false;
    oldRows.open = () => {
      oldRows.open = open;
      isHeld = true;
      return open();
    };
    run.delaySearches((slice) => (isHeld ? held.push(slice) : run.world.after(0, slice)));
    const search = run.post(["FT.SEARCH i *"]);
    run.waitUntil("the view", () => held.length > 0);
    expect(run.post(writes).wait().map(showReply).join()).not.toMatch(/-ERR/);
    // The pages of a deleted value are collected meanwhile.
    run.runFor(300);
    isHeld = false;
    for (const slice of held) slice();
    const reply = showReply(search.wait()[0]!);
    const { restarts, searchBytes, pausedMs } = run.indexesOn().node.indexing;
    expect([searchBytes, pausedMs]).toEqual([0, 0]);
    return { run, before, reply, restarts };
  }
  const HASHES = [
    CREATE,
    ...times(8, (at) => `HSET d:${at} t a n ${at} small 1 large ${long("x")} other ${long("y")}`),
  ];
  const JSONS = [
    "FT.CREATE i ON JSON PREFIX 1 d: SCHEMA $.n AS n NUMERIC",
    ...times(8, (at) => `JSON.SET d:${at} $ {"n":${at},"texts":["${long("x")}"${`,"${long("y")}"`.repeat(30)}]}`),
  ];

  test.each<[string, string[], string[]]>([
    ["edits in place", HASHES, times(8, (at) => `HINCRBY d:${at} small 1`)],
    ["new values in pages", HASHES, times(8, (at) => `HSET d:${at} large ${long("z")}`)],
    ["deletions", HASHES, ["DEL d:5 d:6", "HDEL d:7 large other"]],
    ["a rename and a write under the new name", HASHES, ["RENAME d:7 away", `HSET away large ${long("z")}`]],
    ["another type, and then a hash again", HASHES, ["SET d:7 text", "DEL d:7", "HSET d:7 t b"]],
    ["an expiry", HASHES, ["PEXPIRE d:7 1"]],
    ["edits of JSON", JSONS, ["JSON.NUMINCRBY d:7 $.n 1", 'JSON.SET d:6 $.texts[20] "z"', "JSON.SET d:5 $ {}"]],
  ])("shows its moment after %s", (_, setup, writes) => {
    const { run, before, reply, restarts } = searchAround(setup, writes);
    expect([reply, restarts]).toEqual([before, 0]);
    expect(run.countOf("index: search reads an old row")).toBeGreaterThan(0);
  });

  test("begins again if the old rows exceed their memory", () => {
    const writes = times(8, (at) => `HSET d:${at} large ${long("z")}`);
    const { run, reply, restarts } = searchAround(HASHES, writes, { limits: { oldRowBytesMax: 2_000 } });
    expect([reply, restarts]).toEqual([run.ask("FT.SEARCH i *"), 1]);
  });

  test("keeps no pages of other keys", () => {
    const pushes = times(40, (at) => `LSET list ${at} ${long("z")}`);
    const setup = [...HASHES, ...times(40, () => `RPUSH list ${long("x")}`)];
    const { run, before, reply } = searchAround(setup, ["HINCRBY d:7 small 1"], { limits: { oldRowBytesMax: 40_000 } });
    const { oldRows, node } = run.indexesOn();
    const view = oldRows.open();
    for (const push of pushes) run.ask(push);
    expect([reply, node.indexing.oldRowBytes, run.countOf("index: old rows overflow")]).toEqual([before, 0, 0]);
    view.release();
  });
});

describe("a crowd of long searches", () => {
  const SLICE_MS = 5;
  function start(limits: SearchSetting["limits"]): SearchScenario {
    const run = new SearchScenario({ sizes: SLICED, limits: { longSearchesMax: 2, ...limits } });
    run.fill(40);
    run.ask(CREATE, "FT.CREATE tiny PREFIX 1 u: SCHEMA t TAG", "FT.SEARCH i *", "FT.SEARCH tiny *");
    // The searches share one thread.
    let freeAtMs = 0;
    run.delaySearches((slice) => {
      freeAtMs = Math.max(freeAtMs, run.world.nowMs) + SLICE_MS;
      run.world.after(freeAtMs - run.world.nowMs, slice);
    });
    return run;
  }
  const crowdOf = (run: SearchScenario, count: number, options = ""): string[] =>
    times(count, () => run.post([`FT.SEARCH i * LIMIT 0 40${options}`])).map(({ wait }) => showReply(wait()[0]!));

  test.each([0, 32])(
    "takes turns, so that most of its time goes to those that succeed (%i keep views)",
    (waitingViewsMax) => {
      const run = start({ waitingViewsMax });
      const startMs = run.world.nowMs;
      const [expected] = crowdOf(run, 1);
      const timeoutMs = Math.round(12 * (run.world.nowMs - startMs));
      const replies = crowdOf(run, 30, ` TIMEOUT ${timeoutMs}`);
      const failed = replies.filter((reply) => reply !== expected);
      expect(replies.length - failed.length).toBeGreaterThanOrEqual(6);
      expect(failed.length).toBeGreaterThan(0);
      for (const reply of failed)
        expect(reply).toMatch(/^-Timeout limit was reached: the node has too many long searches/);
      const { longSearches, searchBytes } = run.indexesOn().node.indexing;
      expect([longSearches.size, longSearches.waitingViews, searchBytes]).toEqual([0, 0, 0]);
    },
  );

  test("lets a long merge pass the searches that wait, and gives its permit back", () => {
    const run = start({ longSearchesMax: 1, longMergeHits: 40 });
    const [expected] = crowdOf(run, 1);
    const { longSearches } = run.indexesOn().node.indexing;
    const stages: string[] = [];
    const leave = longSearches.leave.bind(longSearches);
    longSearches.leave = (turn, nowMs) => {
      stages.push(turn.stage);
      leave(turn, nowMs);
    };
    expect(crowdOf(run, 8)).toEqual(times(8, () => expected));
    expect(stages.filter((stage) => stage === "merge")).toHaveLength(8);
    expect(stages.indexOf("merge")).toBeLessThanOrEqual(2);
    expect(longSearches.size).toBe(0);
  });

  test("gives up its places when its clients disconnect", () => {
    const run = start({});
    const crowd = times(150, () => run.post(["FT.SEARCH i * LIMIT 0 40"]));
    run.runFor(5_000);
    const { longSearches } = run.indexesOn().node.indexing;
    expect(longSearches.size).toBeGreaterThan(100);
    for (const { connection } of crowd) connection.end();
    run.runFor(2_000);
    expect(longSearches.size).toBeLessThanOrEqual(2);
  });

  test("gives up its turns while a build runs that began during its wait", () => {
    // Without memory for marks, each write starts a build.
    const run = start({ waitingViewsMax: 0, marksBytesMax: 0 });
    run.ask(...times(40, (at) => `HSET u:${at} t a`));
    const [[expected], other] = [crowdOf(run, 1), run.ask("FT.SEARCH tiny * LIMIT 0 40")];
    const { longSearches } = run.indexesOn().node.indexing;
    const crowd = times(6, () => run.post(["FT.SEARCH i * LIMIT 0 40"]));
    run.waitUntil("the queue", () => longSearches.size === crowd.length);
    const release = hold(run);
    run.ask("HSET d:0 t a");
    run.runFor(3_000);
    expect(crowd.filter(({ replies }) => replies.length === 0)).toHaveLength(4);
    expect(longSearches.size).toBe(0);
    expect(run.ask("FT.SEARCH tiny * LIMIT 0 40")).toBe(other);
    release();
    const documentsOf = (reply: string): string[] => (reply.match(/d:\d+ \[.*?\]/g) ?? []).sort();
    for (const { wait } of crowd) expect(documentsOf(showReply(wait()[0]!))).toEqual(documentsOf(expected!));
  });

  test("is refused before its timeout also by a new leader", () => {
    // No search gets a turn.
    const run = new SearchScenario({ sizes: SLICED, limits: { longSearchesMax: 0 }, cluster: { nodes: 3 } });
    run.fill(40);
    run.ask(CREATE);
    const next = run.cluster.hosts.find((host) => host !== run.leader())!;
    const search = run.post(["FT.SEARCH i * LIMIT 0 40 TIMEOUT 8000"]);
    run.runFor(3_000);
    run.transferLeader(next);
    run.waitUntil("the new leader's queue", () => run.indexesOn(next).node.indexing.longSearches.size === 1);
    expect(showReply(search.wait()[0]!)).toMatch(/^-Timeout limit was reached: the node has too many long searches/);
  });

  test("holds up no short search", () => {
    const run = start({});
    const crowd = times(150, () => run.post(["FT.SEARCH i * LIMIT 0 40"]));
    run.runFor(5_000);
    const startMs = run.world.nowMs;
    expect(run.ask("FT.SEARCH tiny *")).toBe("[0]");
    expect(run.world.nowMs - startMs).toBeLessThan(20 * SLICE_MS);
    expect(crowd.filter(({ replies }) => replies.length === 0).length).toBeGreaterThan(128);
  });

  test("waits for memory instead of failing", () => {
    const run = start({ longSearchesMax: 8, searchBytesMax: 60_000 });
    const [expected] = crowdOf(run, 1);
    expect(crowdOf(run, 8)).toEqual(times(8, () => expected));
    expect(run.countOf("index: search waits for memory")).toBeGreaterThan(0);
  });

  test("runs one at a time while the row cache can spare no memory", () => {
    const run = start({ longSearchesMax: 8, searchBytesMax: 1_000_000 });
    const [expected] = crowdOf(run, 8);
    expect(run.countOf("index: search waits for memory")).toBe(0);
    run.indexesOn().node.indexing.sharedSearchBytes = 0;
    expect(crowdOf(run, 8)).toEqual(times(8, () => expected));
    expect(run.countOf("index: search waits for memory")).toBeGreaterThan(0);
  });
});

describe("a build", () => {
  function altered(...fields: string[]) {
    const run = new SearchScenario();
    run.fill(30, "t a x word u b");
    run.ask("FT.CREATE i PREFIX 1 d: SCHEMA t TAG x TEXT", "FT.SEARCH i *");
    run.flush();
    const release = hold(run);
    for (const field of fields) expect(run.ask(`FT.ALTER i SCHEMA ADD ${field}`)).toBe("OK");
    return { run, release };
  }

  test.each([[["n NUMERIC"]], [["n NUMERIC", "u TAG"]]])(
    "after FT.ALTER leaves the old fields searchable (%j)",
    (fields) => {
      const { run, release } = altered(...fields);
      run.ask("HSET d:new t a n 99", "DEL d:0 d:1");
      // An index without a definition would have been dropped by now.
      run.runFor(70_000);
      expect([run.count("@t:{a}"), run.count("word")]).toEqual(["[[29]]", "[[28]]"]);
      expect(run.ask("FT.SEARCH i -word RETURN 1 n")).toBe("[1 d:new [n 99]]");
      expect(run.ask("FT.AGGREGATE i * GROUPBY 1 @t REDUCE COUNT 0 AS c")).toBe("[1 [t a c 29]]");
      expect(infoOf(run)).toMatchObject({ num_docs: 29, indexing: 1 });
      const others = ["FT.SEARCH i @n:[99,99] NOCONTENT", "FT.SEARCH i * SORTBY n DESC LIMIT 0 1 NOCONTENT"];
      const waiting = others.map((search) => run.post([search.split(" ").map((word) => word.replace(",", " "))]));
      run.runFor(2_000);
      expect(waiting.flatMap(({ replies }) => replies)).toEqual([]);
      release();
      expect(waiting.map(({ wait }) => showReply(wait()))).toEqual(["[[1 d:new]]", "[[29 d:new]]"]);
      expect(infoOf(run)).toMatchObject({ num_docs: 29, indexing: 0 });
    },
  );

  test("of a text field holds up the searches that name no field", () => {
    const { run, release } = altered("u TEXT");
    expect(run.count("@x:word")).toBe("[[30]]");
    const search = run.post(["FT.SEARCH i b LIMIT 0 0"]);
    run.runFor(2_000);
    expect(search.replies).toEqual([]);
    release();
    expect(search.wait()).toEqual([[30]]);
  });

  test("after FT.ALTER omits a document with an invalid new field when it ends", () => {
    const { run, release } = altered("u NUMERIC");
    expect(run.count()).toBe("[[30]]");
    release();
    run.waitUntil("the build", () => run.indexesOn().isReady);
    expect(run.count()).toBe("[[0]]");
  });

  test("after FT.ALTER holds up FT.DROPINDEX DD, which keeps the documents with an invalid new field", () => {
    const { run, release } = altered("u NUMERIC");
    const drop = run.post(["FT.DROPINDEX i DD"]);
    run.runFor(500);
    release();
    expect([drop.wait(), run.ask("DBSIZE")]).toEqual([["OK"], "30"]);
  });

  test("after FT.ALTER leaves the old fields searchable after a restart", () => {
    const { run } = altered("n NUMERIC");
    run.ask("HSET d:new t a");
    run.flush();
    run.host.process!.crash("process");
    run.host.start();
    run.waitUntil("the leader", () => run.host.node?.replicaOf(run.group)?.leads === true);
    expect([run.count("@t:{a}"), run.indexesOn().isReady]).toEqual(["[[31]]", false]);
  });

  test("in place of a discarded index does not lower num_docs", () => {
    const run = new SearchScenario();
    run.fill(30);
    run.ask(CREATE, "FT.SEARCH i *");
    hold(run);
    run.ask("SWAPDB 0 1", "SWAPDB 0 1", "HSET d:new t a");
    expect(infoOf(run)).toMatchObject({ num_docs: expect.toBeOneOf([31, 32]), indexing: 1 });
  });

  test("of a new index counts the documents that have been added since", () => {
    const run = new SearchScenario();
    run.ask(...times(50, (at) => `SET other:${at} 1`));
    hold(run);
    run.ask(CREATE, "SET d:string 1");
    run.fill(5);
    run.ask("DEL d:0", "HSET d:1 t b");
    expect(infoOf(run)).toMatchObject({ num_docs: 4, indexing: 1 });
    expect(run.indexesOn().stateForMoves).toBe("ready");
  });

  test("shares its scan with others", () => {
    const run = new SearchScenario({ limits: { scanKeys: 64 } });
    run.ask(...times(2_000, (at) => `HSET ${at % 100 === 0 ? `t${at / 200}` : "other"}:${at} t a`));
    const scansFor = (names: readonly string[]): number => {
      const before = run.scans.count;
      run.ask(...names.map((name) => `FT.CREATE ${name} PREFIX 1 ${name}: SCHEMA t TAG`));
      for (const name of names) expect(run.ask(`FT.SEARCH ${name} * LIMIT 0 0`)).toBe("[1]");
      return run.scans.count - before;
    };
    const alone = scansFor(["t0"]);
    expect(scansFor(times(9, (at) => `t${at + 1}`))).toBeLessThan(3 * alone);
  });

  test("reads one large document at a time on a node", () => {
    const limits = { tailBytes: 1_024, allTailsBytes: 1_024 };
    const run = new SearchScenario({ limits, cluster: { shards: 4 } });
    const text = times(4_000, (at) => `w${at}`).join(",");
    run.ask(...times(12, (at) => `HSET d:${at} t ${text}`));
    const { tailBudget } = run.indexesOn().node.indexing;
    const setExcess = tailBudget.setExcess.bind(tailBudget);
    const holders = new Set<object>();
    let holdersMax = 0;
    tailBudget.setExcess = (index, bytes) => {
      if (bytes > 0) holders.add(index);
      else holders.delete(index);
      holdersMax = Math.max(holdersMax, holders.size);
      setExcess(index, bytes);
    };
    expect([run.ask(CREATE), run.count("@t:{w3999}"), holdersMax]).toEqual(["OK", "[[12]]", 1]);
    expect(run.countOf("index: indexing waits for the node's budget")).toBeGreaterThan(0);
  });
});
