import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { clusterId, groupId, type NodeId, nodeId, replicaId, SherdError } from "../../core/base/index.ts";
import { Opcode } from "../../core/execution/state-machine/index.ts";
import type { ClusterMap, Mismatch } from "../../core/replication/cluster/index.ts";
import { describeRestorable } from "../restore/choice.ts";
import type { FollowOptions } from "./follow.ts";
import { asDamage } from "./frames.ts";
import { Catalog, checkArchive, follow, type Span } from "./index.ts";
import { applyRetention } from "./retention.ts";
import { FakeCluster, type Hook, memoryStore } from "./testing/fakes.ts";
import { newBaseId, Timeline } from "./timeline.ts";

vi.setConfig({ testTimeout: 60_000 });

let cluster: FakeCluster;
let objects: Map<string, Uint8Array>;
let lines: string[];
const running: (() => Promise<void>)[] = [];

beforeEach(() => {
  [cluster, objects, lines] = [new FakeCluster(), new Map(), []];
});
afterEach(stop);

function start(options: Partial<FollowOptions> & { onStore?: Hook; onCluster?: Hook } = {}): void {
  const stopper = new AbortController();
  const defaults = {
    keepMs: 1e9,
    users: false,
    intervalMs: 2,
    signal: stopper.signal,
    notify: (line: string) => void lines.push(line),
  };
  const done = follow(memoryStore(objects, options.onStore), cluster.connect(options.onCluster), {
    ...defaults,
    ...options,
  });
  running.push(() => {
    stopper.abort();
    return done;
  });
}

async function stop(): Promise<void> {
  await Promise.all(running.splice(0).map((one) => one()));
}

const until = (isDone: () => boolean) => vi.waitUntil(isDone, { interval: 1, timeout: 30_000 });
const count = (text: string): number => lines.filter((line) => line.includes(text)).length;
const names = (part: string): string[] => [...objects.keys()].filter((name) => name.includes(part)).sort();
const catalog = () => Catalog.open(memoryStore(objects));
const spans = async () => (await catalog()).spans();

async function archived(moreMs = 1): Promise<void> {
  const toMs = cluster.nowMs + moreMs;
  await until(() => cluster.restorableToMs >= toMs);
}

function flush(): void {
  cluster.nowMs += 1;
  cluster.append(1, { opcode: Opcode.clearKeys });
}

/** The base and the log must add up to exactly the entries that were written by that time. */
async function restore(from: Catalog, timeline: string, atMs: number): Promise<void> {
  const input = await from.replayInput(timeline, { atMs });
  const reached = new Map<number, number>();
  for (const rows of input.base) {
    let text = "";
    for await (const chunk of rows.chunks()) text += Buffer.from(chunk).toString();
    reached.set(rows.group, Number(text.slice("rows ".length)));
  }
  for await (const { group, entries, timesMs } of input.runs())
    for (const [at, { index }] of entries.entries())
      if (index - 1 === reached.get(group) && (timesMs[at] as number) <= atMs) reached.set(group, index);
  for (const group of [1, 2])
    expect(reached.get(group)).toBe(
      1 + cluster.written.filter((one) => one.group === group && one.timeMs <= atMs).length,
    );
}

async function restoreAll(): Promise<Span[]> {
  const [from, found] = [await catalog(), await spans()];
  for (const { timeline, fromMs, toMs } of found)
    for (const share of [0, 0.3, 0.7, 1]) await restore(from, timeline, Math.round(fromMs + share * (toMs - fromMs)));
  return found;
}

async function expectIntact(timelines = ["1"]): Promise<Span[]> {
  await stop();
  expect((await checkArchive(memoryStore(objects))).damage).toEqual([]);
  const found = await restoreAll();
  expect(found.map(({ timeline }) => timeline)).toEqual(timelines);
  return found;
}

test("after a kill at any change of the store, the window is restorable and the timeline continues", async () => {
  const states: Map<string, Uint8Array>[] = [];
  const onStore: Hook = (call) => {
    if (call.startsWith("changed") && !call.endsWith("head")) states.push(new Map(objects));
    if (call.startsWith("changed") && call.endsWith("manifest")) flush();
  };
  start({ keepMs: 20, onStore });
  await until(() => count("completed a base") >= 2 && names("0002.segment").length === 0);
  await stop();
  let firstMs: number | undefined;
  cluster.isBusy = false;
  for (objects of states) {
    expect((await checkArchive(memoryStore(objects))).damage).toEqual([]);
    const [before] = await restoreAll();
    firstMs ??= before?.fromMs;
    if (firstMs !== undefined) expect(before?.fromMs).toBeLessThanOrEqual(Math.max(firstMs, (before?.toMs ?? 0) - 20));
    start();
    await archived();
    await stop();
    const after = await restoreAll();
    expect(after).toMatchObject([{ timeline: "1", ...(before && { fromMs: before.fromMs }) }]);
    expect(after[0]?.markers).toEqual(expect.arrayContaining([...(before?.markers ?? [])]));
  }
});

test("calls that fail, before or after their effect, are repeated", async () => {
  const failing = (code: "SHERD_STORAGE_UNAVAILABLE" | "SHERD_UNREACHABLE"): Hook => {
    const calls = new Map<string, number>();
    return (call) => {
      const number = calls.get(call) ?? 0;
      calls.set(call, number + 1);
      if (number % 23 === 0) throw new SherdError(code, "It is down.");
    };
  };
  start({ onStore: failing("SHERD_STORAGE_UNAVAILABLE"), onCluster: failing("SHERD_UNREACHABLE") });
  await archived(200);
  await expectIntact();
  expect(count("It is down.")).toBeGreaterThan(5);
  expect(count("standing by")).toBe(0);
});

test.each([
  ["the first segment", "create", 0],
  ["the first base, if that lasts,", ".rows", 1],
])("a refusal of %s ends the archiver", async (_what, refused, reports) => {
  const store = memoryStore(
    objects,
    refusing((call) => call.endsWith(refused)),
  );
  const notify = (line: string): void => void lines.push(line);
  const options = { keepMs: 1, users: false, intervalMs: 2, signal: new AbortController().signal, notify };
  await expect(follow(store, cluster.connect(), options)).rejects.toThrow("SHERD_STORAGE_REFUSED");
  expect(count("keeps trying")).toBe(reports);
});

test("while the store is down, one segment is held and the lease keeps the rest", async () => {
  let isDown = false;
  cluster.isBusy = false;
  start({
    onStore(call) {
      if (isDown && call === "create") throw new SherdError("SHERD_STORAGE_UNAVAILABLE", "It is down.");
    },
  });
  await archived();
  isDown = true;
  cluster.nowMs += 1;
  for (let entry = 0; entry < 40; entry += 1) cluster.append(1, { bytes: 2 ** 19 });
  await until(() => count("It is down.") > 0);
  const { renewals } = cluster;
  await until(() => cluster.renewals > renewals + 20);
  expect(cluster.bytesRead).toBeLessThan(10 * 2 ** 20);
  expect([...cluster.keepFrom.values()]).toEqual([2, 2]);
  isDown = false;
  await archived();
  await expectIntact();
});

test("an archiver that the writes outrun advances in small steps, and says that it is behind", async () => {
  let readsLeft = 0;
  cluster.isBusy = false;
  start({
    intervalMs: 1,
    onCluster(call) {
      if (call !== "readLog" || readsLeft === 0) return;
      readsLeft -= 1;
      cluster.nowMs += 1_000;
      for (let entry = 0; entry < 3; entry += 1) cluster.append(1);
      // Each read takes longer than an interval.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2);
    },
  });
  await archived();
  expect(count("behind the cluster")).toBe(0);
  readsLeft = 150;
  const times = new Set<number>();
  await until(() => times.add(cluster.restorableToMs).size > 0 && readsLeft === 0);
  expect(times.size).toBeGreaterThan(15);
  expect([count("behind the cluster"), count("has caught up")]).toEqual([1, 0]);
  await archived();
  expect([count("behind the cluster"), count("has caught up")]).toEqual([1, 1]);
  await expectIntact();
});

test("an idle cluster changes only the head after one segment, and keeps its only base beyond the window", async () => {
  cluster.isBusy = false;
  start({ keepMs: 10 });
  await archived();
  await stop();
  const before = names("");
  cluster.nowMs += 1e8;
  start({ keepMs: 10 });
  await archived(100);
  expect((await expectIntact())[0]?.toMs).toBeGreaterThan(1e8);
  expect(names("").filter((name) => !before.includes(name) && !/(\/start|\.head)$/.test(name))).toEqual(
    names(".segment").slice(-1),
  );
});

test("of two archivers one stands by, and takes over", async () => {
  let standby = -1;
  for (const number of [0, 1]) {
    const notify = (line: string): void => {
      if (line.includes("standing by")) standby = number;
    };
    start({ keepMs: 100, intervalMs: 5, notify });
  }
  await archived(200);
  expect(standby).not.toBe(-1);
  await running[1 - standby]?.();
  await archived(50);
  await expectIntact();
});

test("a second archiver that may not write never counts as waiting, and ends", async () => {
  start();
  await archived();
  const onStore: Hook = (call) => {
    if (call === "checkWrites") throw new SherdError("SHERD_STORAGE_REFUSED", "It may only read.");
  };
  const options = { keepMs: 1e9, users: false, intervalMs: 30, signal: AbortSignal.timeout(2_000), notify() {} };
  await expect(follow(memoryStore(objects, onStore), cluster.connect(), options)).rejects.toThrow("It may only read.");
  expect(cluster.waiting.size).toBe(0);
});

test("after a gap, the old timeline stays until the new one has a base and the window has passed", async () => {
  start();
  await archived();
  await stop();
  cluster.append(1, { timeMs: cluster.nowMs + 1 });
  cluster.droppedBelow = cluster.entriesOf(1).length + 2;
  const onCluster: Hook = (call) => {
    if (call === "chunk") throw new SherdError("SHERD_SNAPSHOT_LOST", "It is lost.");
  };
  start({ keepMs: 1, onCluster });
  await until(() => names("00000002/log").length > 5);
  await expectIntact(["1"]);
  start();
  await archived();
  await expectIntact(["1", "2"]);
  start({ keepMs: 1 });
  await until(() => names("archive/00000001").length === 0);
  await expectIntact(["2"]);
});

test("a lost last segment begins a new timeline", async () => {
  start();
  await archived(50);
  await stop();
  objects.set(names(".segment").at(-1) as string, new Uint8Array(0));
  start();
  await archived();
  await stop();
  expect((await restoreAll()).at(-1)?.timeline).toBe("2");
});

test.each([true, false])("a restore has the users of its time, if they are archived: %s", async (users) => {
  const listOf = (name: string) => ({ version: 1, list: [{ name, rules: "on" }] });
  cluster.isBusy = false;
  cluster.map = { ...cluster.map, users: listOf("old") };
  start({ users });
  await archived();
  await archived(20);
  const changedMs = cluster.nowMs;
  cluster.map = { ...cluster.map, users: listOf("new") };
  await archived(20);
  const usersAt = async (atMs: number) => (await (await catalog()).replayInput("1", { atMs })).map.users;
  expect(await usersAt(changedMs)).toEqual(users ? listOf("old") : undefined);
  expect(await usersAt(changedMs + 20)).toEqual(users ? listOf("new") : undefined);
});

test("the check names each missing or corrupt object, and exactly the times that need it", async () => {
  for (const bases of [1, 2]) {
    start({ newBase: true, intervalMs: 25 });
    await until(() => count("completed a base") === bases);
    flush();
    await archived(30);
    await stop();
  }
  const [{ fromMs, toMs, markers }] = (await expectIntact()) as [Span];
  expect(markers).toMatchObject([{ command: "FLUSHALL" }, { command: "FLUSHALL" }]);
  expect((await catalog()).rehearsals()).toMatchObject([{ fromMs }]);
  const canRestore = async (atMs: number): Promise<boolean> =>
    (await spans()).some((span) => span.fromMs <= atMs) &&
    (await restore(await catalog(), "1", atMs).catch(asDamage)) === undefined;
  const needed = [...names(".segment").slice(0, -1), ...names(".rows"), ...names(".manifest"), ...names(".markers")];
  for (const [at, name] of needed.entries()) {
    const intact = objects.get(name) as Uint8Array;
    if (at % 2 === 0) objects.delete(name);
    else objects.set(name, intact.with(-1, (intact.at(-1) as number) ^ 1));
    const { damage } = await checkArchive(memoryStore(objects));
    expect(damage.map(({ problem }) => problem.split(" ")[0])).toEqual([name]);
    const lost = damage[0]?.lost ?? { fromMs: 0, toMs: 0 };
    for (const atMs of [fromMs, lost.fromMs - 1, lost.fromMs, lost.toMs, lost.toMs + 1, toMs])
      if (fromMs <= atMs && atMs <= toMs)
        expect(await canRestore(atMs), `${name} at ${atMs}`).toBe(atMs < lost.fromMs || atMs > lost.toMs);
    objects.set(name, intact);
  }
});

test.each(["a", "b"])("retention keeps all of another cluster, also with the same id: %s", async (id) => {
  const node = { id: "c".repeat(40), name: "n1", addresses: { host: "127.0.0.1", peerPort: 1 } };
  const nodesWith = (directory: string) =>
    new Map([[node.id, { ...node, directory }]]) as unknown as ClusterMap["nodes"];
  cluster.map = { ...cluster.map, nodes: nodesWith("old") };
  start();
  await archived();
  await stop();
  const before = names("archive/00000001");
  cluster = new FakeCluster();
  cluster.nowMs += 1e6;
  cluster.map = { ...cluster.map, clusterId: clusterId(id.repeat(40)), nodes: nodesWith(id === "a" ? "new" : "old") };
  start({ keepMs: 1 });
  await until(() => names("00000002/start").length > 0);
  expect(names("archive/00000001")).toEqual(before);
  expect(count("the archive of another cluster")).toBe(1);
});

const segmentNumber = (): number => Number(/(\d+)\.segment$/.exec(names(".segment").at(-1) ?? "")?.[1]);
const recording =
  (changes: string[]): Hook =>
  (call) => {
    if (call.startsWith("changed")) changes.push(call);
  };
const cutOff =
  (isCutOff: () => boolean): Hook =>
  () => {
    if (isCutOff()) throw new SherdError("SHERD_UNREACHABLE", "It is down.");
  };

test.each(["busy", "idle"])(
  "a second archiver of a cluster that is %s waits, and the first yields to it after a stall",
  async (state) => {
    let isCutOff = false;
    const [ofFirst, ofSecond]: [string[], string[]] = [[], []];
    cluster.isBusy = state === "busy";
    start({ intervalMs: 30, onStore: recording(ofFirst), onCluster: cutOff(() => isCutOff) });
    await archived();
    // The second one's time passes only while the first one changes the archive, so a slow host causes no takeover.
    let seen = ofFirst.length;
    let looks = 0;
    const onStore: Hook = (call) => {
      recording(ofSecond)(call);
      if (isCutOff || ofSecond.length > 0 || call !== "folders") return;
      if (ofFirst.length < seen + 2) throw new SherdError("SHERD_STORAGE_UNAVAILABLE", "It is slow.");
      looks += 1;
      // Each look lists two folders.
      if (looks % 2 === 0) seen = ofFirst.length;
    };
    start({ intervalMs: 30, onStore });
    await until(() => looks >= 8);
    expect([ofSecond, cluster.waiting.size, count("continuing")]).toEqual([[], 1, 0]);

    isCutOff = true;
    await until(() => ofSecond.some((call) => call.endsWith("head")));
    expect([ofSecond.find((call) => /(segment|head)$/.test(call)), cluster.waiting.size]).toEqual([
      expect.stringMatching(/segment$/),
      0,
    ]);
    ofFirst.length = 0;
    isCutOff = false;
    await until(() => count("has taken over") > 0);
    expect(ofFirst).toEqual([]);
    await archived();
    await expectIntact();
  },
);

test("only after a clean stop does the next archiver continue without a wait", async () => {
  start();
  await archived();
  const killed = new Map(objects);
  await stop();
  for (const waits of [0, 1]) {
    start();
    await archived();
    await expectIntact();
    expect(count("standing by")).toBe(waits);
    objects = killed;
  }
});

test("retention keeps the rows of a base that a later archiver can still complete", async () => {
  start();
  await archived();
  await stop();
  const [timeline, lastCreated] = [new Timeline(memoryStore(objects), 1), segmentNumber()];
  const rows = [lastCreated, lastCreated + 1].map((first) => timeline.rowsName(newBaseId(first), groupId(1)));
  for (const name of rows) objects.set(name, new Uint8Array(1));
  const { state } = await timeline.header(lastCreated);
  await applyRetention(timeline, {
    keepFromMs: 0,
    cluster: state,
    lastCreated,
    copying: undefined,
    isIntact: async () => true,
  });
  expect(rows.map((name) => objects.has(name))).toEqual([false, true]);
});

test("an archiver that was cut off begins no timeline if another one has stored the dropped entries", async () => {
  let isCutOff = false;
  cluster.isBusy = false;
  start({
    onCluster() {
      if (isCutOff) throw new SherdError("SHERD_UNREACHABLE", "It is down.");
    },
  });
  await archived();
  isCutOff = true;
  flush();
  start();
  await archived();
  cluster.droppedBelow = cluster.entriesOf(1).length + 2;
  isCutOff = false;
  await until(() => count("has taken over") > 0);
  expect(count("ends, because")).toBe(0);
});

test("retention keeps the previous base until a later one is intact", async () => {
  cluster.isBusy = false;
  for (const bases of [1, 2]) {
    start({ newBase: true });
    await until(() => count("completed a base") === bases);
    await stop();
  }
  const manifests = names(".manifest");
  objects.delete(names(".rows").at(-1) as string);
  let isSlow = true;
  const onCluster: Hook = (call) => {
    if (isSlow && call === "openRows") throw new SherdError("SHERD_UNREACHABLE", "It is slow.");
  };
  start({ keepMs: 1, onCluster });
  await until(() => names("0001.segment").length === 0);
  expect(names(".manifest")).toEqual(manifests);
  expect(count("keeping an older base")).toBe(1);
  isSlow = false;
  await until(() => !manifests.some((name) => objects.has(name)));
  await expectIntact();
});

test("a stop archives all that was committed, also by a shard whose clock is ahead", async () => {
  cluster.isBusy = false;
  start();
  await archived();
  const timeMs = cluster.nowMs + 40;
  cluster.append(1, { timeMs });
  expect((await expectIntact())[0]?.toMs).toBeGreaterThanOrEqual(timeMs);
});

test("a stop does not wait out an outage, and says so", async () => {
  const onStore: Hook = (call) => {
    if (call === "create") throw new SherdError("SHERD_STORAGE_UNAVAILABLE", "It is down.");
  };
  start({ onStore, stopMsMax: 10 });
  await until(() => count("It is down.") > 0);
  await stop();
  expect(count("stopped before")).toBe(1);
});

test.each([1_024, 1_025])("the list says whether it omits any of %i flushes", async (flushes) => {
  cluster.isBusy = false;
  start();
  await archived();
  await stop();
  for (let done = 0; done < flushes; done += 1) flush();
  // The limit applies to one segment.
  cluster.entriesPerRead = flushes;
  start();
  await archived();
  const text = describeRestorable({ location: "", spans: await spans(), backups: [] });
  expect(text.includes("too many flushes")).toBe(flushes > 1_024);
});

const refusing =
  (isRefused: (call: string) => boolean): Hook =>
  (call) => {
    if (isRefused(call)) throw new SherdError("SHERD_STORAGE_REFUSED", "No.");
  };
const slowCopies =
  (isSlow: () => boolean): Hook =>
  (call) => {
    if (call === "openRows" && isSlow()) throw new SherdError("SHERD_UNREACHABLE", "It is slow.");
  };
const restoreNewest = async () => restore(await catalog(), "1", (await spans())[0]?.toMs ?? 0);

async function leaseRenewals(more: number): Promise<void> {
  const { renewals } = cluster;
  await until(() => cluster.renewals > renewals + more);
}

test.each([
  ["1.rows", "busy"],
  [".manifest", "busy"],
  ["0002.segment", "busy"],
  ["0002.segment", "stopped"],
  ["archive/", "busy"],
  ["archive/", "idle"],
])("the loss of %s while %s withdraws the time until a new base is complete", async (part, state) => {
  let isSlow = false;
  const onCluster = slowCopies(() => isSlow);
  cluster.isBusy = state !== "idle";
  start({ onCluster });
  await archived(100);
  if (state === "stopped") await stop();
  isSlow = true;
  for (const name of names(part)) objects.delete(name);
  if (state === "stopped") start({ onCluster });
  await until(() => cluster.restorableToMs === 0);
  await leaseRenewals(10);
  expect(cluster.restorableToMs).toBe(0);
  expect(lines.filter((line) => line.includes("needs a new base"))).toEqual([expect.stringContaining(part)]);
  isSlow = false;
  await archived();
  await stop();
  await restoreNewest();
  expect([count("completed a base"), count("standing by")]).toEqual([2, 0]);
});

test("a base that has lost rows while it was copied is never reported as restorable", async () => {
  start({
    onStore: (call) => call.endsWith("manifest") && count("completed") === 0 && objects.delete(names(".rows")[0] ?? ""),
  });
  await archived();
  expect(count("completed a base")).toBe(2);
});

test("refused removals are reported, and retention catches up when they are allowed", async () => {
  let isLocked = true;
  start({ keepMs: 50, onStore: refusing((call) => isLocked && call === "remove") });
  await until(() => count("cannot remove old objects") > 0);
  await archived(200);
  isLocked = false;
  await until(() => count("can remove old objects again") > 0);
  await expectIntact();
});

test("the time of an idle cluster advances although the head cannot be written", async () => {
  cluster.isBusy = false;
  start({ onStore: refusing((call) => /^put .*head$/.test(call)) });
  await archived();
  await archived(200);
  expect((await expectIntact())[0]?.toMs).toBeGreaterThanOrEqual(cluster.restorableToMs);
  expect(count("cannot write the archive's head")).toBe(1);
});

test("the head changes its name every half hour, and old heads are removed", async () => {
  cluster.isBusy = false;
  for (let period = 0; period < 5; period += 1) {
    const before = names("head");
    cluster.nowMs += 30 * 60_000;
    start();
    await archived(50);
    await stop();
    expect(before).not.toContain(names("head").at(-1));
  }
  expect(names("head")).toHaveLength(2);
});

test("once the archiver works, no single refusal of any request ends it", async () => {
  let refused: Set<string> | undefined;
  const hook = refusing((call) => {
    const kind = call.replace(/ .*[./]/, " ");
    return refused?.has(kind) === false && refused.add(kind).size > 0;
  });
  start({ keepMs: 100, onStore: hook, onCluster: hook });
  await archived();
  refused = new Set();
  await until(() => ["put rows", "put manifest", "put head", "remove"].every((kind) => refused?.has(kind)));
  await archived();
  await expectIntact();
});

/** The replica on node `a`, from which bases are copied unless a mismatch names it, gets the id `replicaOfA`. */
function setComparison(mismatches: readonly Pick<Mismatch, "outcome" | "nodes">[], replicaOfA = 1): void {
  const replicas = [replicaOfA, 2, 3].map((id, at) => ({ replica: replicaId(id), node: NODES[at] as NodeId }));
  const listed = mismatches.map((one, id) => ({
    ...one,
    id,
    group: groupId(1),
    atMs: 1,
    isCorruption: false,
    rows: [],
  }));
  const shards = cluster.map.shards.map((shard) => (shard.group === 1 ? { ...shard, replicas } : shard));
  cluster.map = { ...cluster.map, shards, comparison: { request: 0, mismatches: listed } };
}

const NODES = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40)));

test.each([
  ["a repair of the source", [{ outcome: "rebuilt", nodes: NODES.slice(0, 1) }], 1, 2],
  ["a transient mismatch of the source", [{ outcome: "transient", nodes: NODES.slice(0, 1) }], 1, 2],
  ["a split of the source", [{ outcome: "split", nodes: NODES.slice(0, 1) }], 1, 2],
  ["a split of another replica", [{ outcome: "split", nodes: NODES.slice(1, 2) }], 1, 2],
  ["a repair that was acknowledged unseen", [], 4, 2],
  ["a repair of another replica", [{ outcome: "rebuilt", nodes: NODES.slice(1, 2) }], 1, 0],
] as const)("doubtful bases after %s", async (_what, mismatches, replicaOfA, doubtful) => {
  setComparison([]);
  for (const bases of [1, 2]) {
    start({ newBase: true });
    await until(() => count("completed a base") === bases);
    await stop();
  }
  const repairedMs = cluster.nowMs;
  setComparison(mismatches, replicaOfA);
  start();
  await archived(200);
  setComparison([], replicaOfA);
  await archived(50);
  const [{ fromMs, toMs, doubts = [] }] = (await expectIntact()) as [Span];
  expect([doubts.length, count("completed a base")]).toEqual([doubtful, doubtful === 0 ? 2 : 3]);
  const isDoubtful = (atMs: number): boolean => doubts.some((one) => one.fromMs <= atMs && atMs <= one.toMs);
  expect([fromMs, repairedMs, toMs].map(isDoubtful)).toEqual([doubtful > 0, doubtful > 0, false]);
  start({ keepMs: 1 });
  await until(() => names(".doubts").length === 0);
});

test("an undecided mismatch causes a new base only when it is acknowledged, also across a restart", async () => {
  setComparison([{ outcome: "undecided", nodes: NODES }]);
  start();
  await archived(300);
  const [before] = await expectIntact();
  expect(before?.doubts).toMatchObject([{ fromMs: before?.fromMs, toMs: before?.toMs }]);
  setComparison([]);
  start();
  await archived(100);
  expect([(await expectIntact())[0]?.doubts?.length, count("completed a base")]).toEqual([1, 2]);
});
