/** Leaders, membership changes and readiness while replicas build their indexes. */
import { admitNode, drainNode, emptyMap } from "sherd/core/replication/cluster";
import { CorruptSegment } from "sherd/core/segments";
import { expect, test, vi } from "vitest";
import type { SimHost } from "../../packages/sim/src/node/index.ts";
import { ask } from "../../packages/sim/src/testing/ask.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";

const KEYS = 20;
/** In this time, an idle group becomes quiescent, and its leader looks for a successor several times. */
const LONG_MS = 8_000;

class Indexed extends Scenario {
  /** The scans that wait on each host. */
  readonly #held: Map<SimHost, (() => void)[]> = new Map();
  readonly preferred: SimHost;
  readonly second: SimHost;
  readonly third: SimHost;

  constructor(spares = 0) {
    super(1n, { spares });
    ask(this, 0, ...Array.from({ length: KEYS }, (_, at) => `HSET d:${at} t x`));
    this.preferred = this.leader();
    [this.second, this.third] = this.others(this.preferred) as [SimHost, SimHost];
  }

  /** Creates the index, whose build stands still on these hosts. */
  create(...slow: SimHost[]): void {
    for (const host of slow) this.hold(host);
    expect(ask(this, 0, "FT.CREATE i PREFIX 1 d: SCHEMA t TAG")).toContain("OK");
    this.runFor(800);
  }

  hold(host: SimHost): void {
    const { store } = host.node!.components.host;
    const scanKeys = store.scanKeys.bind(store);
    this.#held.set(host, []);
    store.scanKeys = (...args) => {
      const held = args[1].withRows === true ? this.#held.get(host) : undefined;
      if (held === undefined) scanKeys(...args);
      else held.push(() => scanKeys(...args));
    };
  }

  release(host: SimHost): void {
    const held = this.#held.get(host)!;
    this.#held.delete(host);
    host.process!.run(() => {
      for (const scan of held) scan();
      host.node!.requestIteration();
    });
  }

  fail({ node, process }: SimHost): void {
    const indexes = node!.replicaOf(this.group)!.indexes!;
    process!.run(() => {
      while (indexes.state !== "failed") indexes.defined[0]!.index!.reportError(new CorruptSegment("a test"));
    });
  }

  awaitLeader(host: SimHost, msMax = 5_000): void {
    this.waitUntil(`${host.name} leads`, () => this.leaders().includes(host), { msMax });
  }

  /** Returns the hosts that have led in this time. */
  leadersDuring(ms: number): string[] {
    const names = new Set<string>();
    this.world.runFor(ms, () => {
      for (const { name } of this.leaders()) names.add(name);
      return false;
    });
    return [...names];
  }

  /** Starts a spare whose builds stand still, and removes `old` in its favor. */
  replace(old: SimHost, spare: SimHost): void {
    const at = this.leader();
    const admission = { certified: true, tokenHash: undefined, nowMs: 0 };
    this.changeMembers(at, (draft) => admitNode(draft, spare.info, admission));
    this.waitUntil("its entry in the map", () => at.node!.map.nodes.has(spare.info.id));
    spare.plan = emptyMap(at.node!.map.clusterId);
    spare.start();
    this.waitUntil("the start", () => spare.node !== undefined);
    this.hold(spare);
    this.changeMembers(at, (draft) => drainNode(draft, old.name, "removed"));
  }

  hasReplica(host: SimHost): boolean {
    return host.node?.replicaOf(this.group) !== undefined;
  }
}

const problemsOf = ({ node }: SimHost): string[] => node!.inspect().problems.map(({ kind }) => kind);
const isReady = ({ node }: SimHost): boolean => node!.inspect().ready;

test("while all replicas build, the leader stays and all nodes are ready", () => {
  const run = new Indexed();
  const { hosts } = run.cluster;
  expect(run.preferred.node!.status()).not.toHaveProperty("indexes");
  run.create(...hosts);
  expect(run.leadersDuring(LONG_MS)).toEqual([run.preferred.name]);
  expect(hosts.map(isReady)).toEqual([true, true, true]);
  expect([run.preferred, run.second].map(problemsOf)).toEqual([["index-building"], []]);
  expect(run.second.node!.status().indexes).toMatchObject([{ name: "i", building: 1, indexedShare: 0 }]);

  run.second.node!.diskFull = true;
  expect(problemsOf(run.second)).toContain("index-blocked");
  run.second.node!.diskFull = false;

  run.release(run.preferred);
  run.runFor(2_000);
  expect(hosts.map(isReady)).toEqual([true, true, true]);
  expect(run.preferred.node!.status().indexes).toMatchObject([{ building: 0, indexedShare: 1, documents: KEYS }]);
});

test("a building leader gives way, and leads again when it is done", () => {
  const run = new Indexed();
  run.create(...run.cluster.hosts);
  run.runFor(LONG_MS);
  run.release(run.third);
  run.awaitLeader(run.third);
  expect(ask(run, 0, "FT.SEARCH i * LIMIT 0 0")).toContain(`${KEYS}`);
  expect(run.leadersDuring(LONG_MS)).toEqual([run.third.name]);
  run.release(run.preferred);
  run.awaitLeader(run.preferred);
});

test("a leader whose index has failed gives way, and stays ready", () => {
  const run = new Indexed();
  run.create(run.second);
  run.runFor(LONG_MS);
  const log = vi.spyOn(run.preferred.node!.env, "log");
  run.fail(run.preferred);
  const events = log.mock.calls.map(([, , fields]) => fields?.["event"]);
  expect(events).toEqual(["index-discarded", "index-discarded", "index-failed"]);
  run.awaitLeader(run.third);
  run.runFor(1_000);
  expect([problemsOf(run.preferred), isReady(run.preferred)]).toEqual([["index-failed"], true]);
  expect(run.preferred.node!.status().indexes).toMatchObject([{ failed: 1 }]);
  expect(run.preferred.node!.inspect().indexing.discards).toBe(3);
});

test.each(["second", "third"] as const)("a shutdown and a crash pass over the %s replica while it builds", (slow) => {
  for (const end of ["shutdown", "crash"]) {
    const run = new Indexed();
    run.create(run[slow]);
    const { node, process } = run.preferred;
    if (end === "crash") process!.crash("process");
    else process!.run(() => void node!.beginShutdown());
    const able = run[slow === "second" ? "third" : "second"];
    expect(run.leadersDuring(900).filter((name) => name !== run.preferred.name)).toEqual([able.name]);
  }
});

test.each(["shutdown", "slow disk"])("a %s does not wait for indexes", (cause) => {
  const run = new Indexed();
  run.create(run.second, run.third);
  const { node, process } = run.preferred;
  if (cause === "shutdown") process!.run(() => void node!.beginShutdown());
  else node!.components.eligibility.diskWasSlow(node!.nowMs);
  run.waitUntil("a new leader", () => run.leaders().some((host) => host !== run.preferred), { msMax: 3_000 });
  expect(run.leadersDuring(5_000)).not.toContain(run.preferred.name);
});

test.each([true, false])("a restarted node that builds is unready only if another has the index (%s)", (hasIndex) => {
  const run = new Indexed();
  const { preferred: victim, second, third } = run;
  run.create(victim, ...(hasIndex ? [] : [second, third]));
  victim.process!.run(() => victim.node!.components.host.store.flush(() => undefined));
  run.runFor(200);
  victim.process!.crash("process");
  run.runFor(2_000);
  victim.start();
  run.waitUntil("the start", () => victim.node !== undefined);
  run.hold(victim);
  if (!hasIndex) {
    run.runFor(3_000);
    run.release(second);
    run.runFor(5_000);
  }
  expect(run.leadersDuring(LONG_MS)).not.toContain(victim.name);
  expect(victim.node!.inspect()).toMatchObject({ ready: !hasIndex, notServing: [] });
  expect(problemsOf(victim)).toEqual(hasIndex ? ["index-rebuilding"] : []);
  run.release(victim);
  run.awaitLeader(victim);
  run.waitUntil("readiness", () => isReady(victim));
});

test.each(["is built", "fails"])("a second old replica leaves only when a new one's index %s", (outcome) => {
  const run = new Indexed(2);
  const [first, second] = run.cluster.spares as [SimHost, SimHost];
  run.create();
  run.replace(run.third, first);
  run.waitUntil("the first move", () => !run.hasReplica(run.third), { msMax: 30_000 });
  expect(problemsOf(first)).toContain("index-rebuilding");
  run.replace(run.preferred, second);
  run.runFor(2 * LONG_MS);
  expect([run.hasReplica(run.preferred), run.hasReplica(second)]).toEqual([true, true]);
  if (outcome === "is built") run.release(second);
  else for (const host of [first, second]) run.fail(host);
  run.waitUntil("the second move", () => !run.hasReplica(run.preferred), { msMax: 30_000 });
  expect(run.leaders()).not.toContain(first);
});
