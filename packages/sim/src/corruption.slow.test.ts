import { FLUSH_AGE_MS, META_GROUP, SherdError } from "sherd/core/base";
import type { Replica } from "sherd/core/replication/replica";
import { expect, test } from "vitest";
import { checkKey } from "./checkers/index.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

/** The meta group's leader changes no membership, so a corrupt replica stays as it is. */
const neverRebuilds: Sabotage = {
  node(node) {
    node.components.membership.tick = () => {};
    return node;
  },
};

/** Writes each key twice, so that the engine also holds an older value. */
function writeKeysTwice(scenario: Scenario): void {
  for (const round of [1, 2]) {
    const writes = KEYS.map((key) => scenario.send(scenario.leader(), "set", key));
    scenario.waitUntil(`round ${round} is written`, () => writes.every(({ outcome }) => outcome === "done"));
    // A flush writes the rows to the engine.
    scenario.runFor(FLUSH_AGE_MS + 1_000);
  }
}

const votes = ({ id, stateMachine }: Replica): boolean => {
  const { voters, learners, votersOutgoing } = stateMachine.applied.confState;
  return voters.length === 3 && voters.includes(id) && learners.length + votersOutgoing.length === 0;
};

const replicaAt = (scenario: Scenario, host: SimHost) => host.node?.replicaOf(scenario.group);

/** A damage may hit the rows of another group, so it is repeated until it hits the shard. */
function corrupt(scenario: Scenario, host: SimHost): void {
  const random = scenario.world.random.stream("damage");
  const isNoticed = (): boolean => replicaAt(scenario, host)?.corruption !== undefined;
  for (let attempts = 0; attempts < 10 && !isNoticed(); attempts += 1) {
    host.process?.run(() => host.loseRows(random));
    scenario.world.runFor(1_000, isNoticed);
  }
  expect(isNoticed()).toBe(true);
}

/** Writes and reads through every node, and checks that the histories are linearizable. */
function servesEverywhere(scenario: Scenario): void {
  for (const host of scenario.cluster.hosts) {
    for (const key of KEYS.slice(0, 3)) {
      for (const kind of ["get", "set", "get"] as const) {
        const operation = scenario.send(host, kind, key);
        scenario.waitUntil(`${kind} ${key} at ${host.name}`, () => operation.outcome !== "open");
        expect(operation.outcome).toBe("done");
      }
    }
  }
  for (const key of KEYS) expect(checkKey(scenario.cluster.recorder.of(key))).toEqual({ linearizable: true });
}

test("a leader with corrupt rows transfers its leadership and stays a voter, also after a restart", () => {
  const scenario = new Scenario(11n, { sabotage: neverRebuilds });
  writeKeysTwice(scenario);
  const corrupted = scenario.leader();
  corrupt(scenario, corrupted);
  scenario.waitUntil("another leads", () => scenario.leaders().length === 1 && scenario.leader() !== corrupted);
  servesEverywhere(scenario);
  expect(corrupted.node?.status()).toMatchObject({ ready: true, problems: [{ kind: "replica-damaged" }] });

  corrupted.process?.crash("power");
  corrupted.start();
  scenario.waitUntil("it is back", () => replicaAt(scenario, corrupted)?.corruption !== undefined);
  scenario.waitUntil("one leads", () => scenario.leaders().length === 1);

  // Without its vote there is no majority.
  const third = scenario.others(corrupted).find((host) => host !== scenario.leader()) as SimHost;
  third.process?.crash("process");
  const [leader] = scenario.leaders();
  const write = scenario.send(leader as SimHost, "set", "k0");
  scenario.waitUntil("it is acknowledged by the corrupt replica", () => write.outcome === "done");
  expect(replicaAt(scenario, corrupted)?.leads).toBe(false);
  third.start();
  scenario.runFor(3_000);
  servesEverywhere(scenario);
});

test("a corrupt replica never leads, even if it is preferred and told to", () => {
  const scenario = new Scenario(12n, { sabotage: neverRebuilds });
  writeKeysTwice(scenario);
  const [corrupted] = scenario.others(scenario.leader()) as [SimHost, SimHost];
  corrupt(scenario, corrupted);
  const leader = scenario.leader();
  leader.process?.run(() => {
    leader.node?.raft.transferLeader(scenario.group, replicaAt(scenario, corrupted)?.id as never);
    leader.node?.env.requestIteration();
  });
  scenario.runFor(3_000);
  expect(scenario.leaders()).toHaveLength(1);
  leader.process?.crash("process");
  scenario.waitUntil("the third leads", () => scenario.leaders().length === 1);
  expect(scenario.leader()).not.toBe(corrupted);
  leader.start();
  scenario.runFor(3_000);
  servesEverywhere(scenario);
});

test("a corrupt replica is rebuilt under a new id while clients continue, whichever node leads the meta group", () => {
  const scenario = new Scenario(14n);
  writeKeysTwice(scenario);
  const corrupted = scenario.leader();
  const before = replicaAt(scenario, corrupted)?.id;
  corrupt(scenario, corrupted);
  const isNew = (): boolean => {
    const replica = replicaAt(scenario, corrupted);
    return replica !== undefined && replica.id !== before && replica.serves && votes(replica);
  };
  for (let round = 0; round < 40 && !isNew(); round += 1) {
    const leader = scenario.cluster.hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads === true);
    if (round % 4 === 1) {
      leader?.process?.crash("process");
      leader?.start();
    }
    scenario.runFor(1_000);
  }
  scenario.waitUntil("it votes and serves", isNew);
  servesEverywhere(scenario);
  // The rebuilt replica has all rows, and its old id has been removed.
  const [other] = scenario.others(corrupted) as [SimHost];
  other.process?.crash("power");
  scenario.waitUntil("one leads", () => scenario.leaders().length === 1);
  const reads = KEYS.map((key) => scenario.send(corrupted, "get", key));
  scenario.waitUntil("they are read", () => reads.every(({ outcome }) => outcome === "done"));
  for (const key of KEYS) expect(checkKey(scenario.cluster.recorder.of(key))).toEqual({ linearizable: true });
  expect(corrupted.node?.map.membership?.removed).toEqual([before]);
});

test("a node is not ready until its rebuilt replica votes, so a rolling restart does not proceed too early", () => {
  const scenario = new Scenario(14n);
  const corrupted = scenario.others(scenario.leader())[0] as SimHost;
  writeKeysTwice(scenario);
  const old = replicaAt(scenario, corrupted)?.id;
  corrupt(scenario, corrupted);
  let unready = 0;
  scenario.waitUntil("the new one votes", () => {
    const voters = replicaAt(scenario, scenario.leaders()[0] ?? corrupted)?.stateMachine.applied.confState.voters ?? [];
    const replica = replicaAt(scenario, corrupted);
    if (voters.length < 3 && replica?.corruption === undefined) {
      // The map that assigns the new replica may not have arrived yet.
      const knows = corrupted.node?.map.shards[0]?.replicas.some(
        ({ node, replica: id }) => node === corrupted.info.id && id !== old,
      );
      if (knows === true && corrupted.node?.status().ready === false) unready += 1;
      else if (knows === true) throw new Error("it is ready before it votes");
    }
    return replica !== undefined && replica.id !== old && votes(replica);
  });
  expect(unready).toBeGreaterThan(0);
  scenario.waitUntil("ready", () => corrupted.node?.status().ready === true);
});

test("a corrupt replica of the meta group is rebuilt, whichever node leads the group", () => {
  const scenario = new Scenario(15n);
  const leads = ({ node }: SimHost): boolean => node?.replicaOf(META_GROUP)?.leads === true;
  const corrupted = scenario.cluster.hosts.find(leads) as SimHost;
  const replica = corrupted.node?.replicaOf(META_GROUP) as Replica;
  corrupted.process?.run(() => replica.keyspace.discardRows(new SherdError("SHERD_STORE_DAMAGED", "A block.")));
  scenario.waitUntil("another one votes and serves", () => {
    const next = corrupted.node?.replicaOf(META_GROUP);
    return next !== undefined && next.id !== replica.id && next.serves && votes(next);
  });
  expect(corrupted.node?.map.membership?.removed).toEqual([replica.id]);
  expect(scenario.cluster.hosts.filter(leads)).toHaveLength(1);
});

/** A compaction drops unreadable blocks while the replica still serves, which exposes older versions of rows. */
const resumesEarly: Sabotage = {
  engine: (engine) => {
    const watch = engine.watch.bind(engine);
    engine.watch = (watcher) =>
      watch({
        onFlushedToTables: (log) => watcher.onFlushedToTables(log),
        onCorruption: (_errors, resume) => resume(),
      });
    return engine;
  },
};

test("old values would reappear if a compaction continued before the corrupt rows are discarded", () => {
  const scenario = new Scenario(13n, { sabotage: resumesEarly });
  writeKeysTwice(scenario);
  // A new process has nothing in memory, and reads what the engine has.
  const [host] = scenario.others(scenario.leader()) as [SimHost, SimHost];
  host.process?.crash("process");
  host.start();
  scenario.runFor(3_000);
  for (let block = 0; block < 10; block += 1) {
    host.process?.run(() => host.loseRows(scenario.world.random.stream(`block ${block}`)));
    scenario.runFor(100);
  }
  scenario.transferLeader(host);
  const reads = KEYS.map((key) => scenario.send(host, "get", key));
  scenario.waitUntil("they are read", () => reads.every(({ outcome }) => outcome !== "open"));
  expect(KEYS.every((key) => checkKey(scenario.cluster.recorder.of(key)).linearizable)).toBe(false);
});
