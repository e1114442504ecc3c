import { FLUSH_AGE_MS, META_GROUP, SherdError } from "sherd/core/base";
import { FIRST_MARKS } from "sherd/core/replication/cluster";
import type { Replica } from "sherd/core/replication/replica";
import { expect, test } from "vitest";
import { checkKey } from "./checkers/index.ts";
import type { Sabotage, SimHost } from "./node/index.ts";
import { Story } from "./testing/story.ts";

const KEYS = Array.from({ length: 20 }, (_, at) => `k${at}`);

/** With a cluster whose upgrade is not finished. */
const notMadeAnew = (seed: bigint): Story => new Story(seed, undefined, {}, 0, FIRST_MARKS);

/** Each key is written twice, so that an older value lies under the newest. */
function written(story: Story): void {
  for (const round of [1, 2]) {
    const writes = KEYS.map((key) => story.send(story.leader(), "set", key));
    story.waitUntil(`round ${round} is written`, () => writes.every(({ outcome }) => outcome === "done"));
    // A flush takes the rows to the engine.
    story.pass(FLUSH_AGE_MS + 1_000);
  }
}

const votes = ({ id, stateMachine }: Replica): boolean => {
  const { voters, learners, votersOutgoing } = stateMachine.applied.confState;
  return voters.length === 3 && voters.includes(id) && learners.length + votersOutgoing.length === 0;
};

const replicaAt = (story: Story, host: SimHost) => host.node?.replicaOf(story.group);

function damage(story: Story, host: SimHost): void {
  host.process?.run(() => host.loseRows(story.world.random.stream("damage")));
  story.waitUntil("it is noticed", () => replicaAt(story, host)?.corruption !== undefined);
}

/** Writes and reads through every node, and what was seen fits together. */
function servesEverywhere(story: Story): void {
  for (const host of story.cluster.hosts) {
    for (const key of KEYS.slice(0, 3)) {
      for (const kind of ["get", "set", "get"] as const) {
        const operation = story.send(host, kind, key);
        story.waitUntil(`${kind} ${key} at ${host.name}`, () => operation.outcome !== "open");
        expect(operation.outcome).toBe("done");
      }
    }
  }
  for (const key of KEYS) expect(checkKey(story.cluster.recorder.of(key))).toEqual({ linearizable: true });
}

test("a leader with corrupt rows transfers its leadership and stays a voter, also after a restart", () => {
  const story = notMadeAnew(11n);
  written(story);
  const damaged = story.leader();
  damage(story, damaged);
  story.waitUntil("another leads", () => story.leaders().length === 1 && story.leader() !== damaged);
  servesEverywhere(story);
  expect(damaged.node?.status()).toMatchObject({ ready: true, problems: [{ kind: "replica-damaged" }] });

  damaged.process?.crash("power");
  damaged.start();
  story.waitUntil("it is back", () => replicaAt(story, damaged)?.corruption !== undefined);
  story.waitUntil("one leads", () => story.leaders().length === 1);

  // Without its vote there is no majority.
  const third = story.others(damaged).find((host) => host !== story.leader()) as SimHost;
  third.process?.crash("process");
  const [leader] = story.leaders();
  const write = story.send(leader as SimHost, "set", "k0");
  story.waitUntil("it is acknowledged by the damaged replica", () => write.outcome === "done");
  expect(replicaAt(story, damaged)?.leads).toBe(false);
  third.start();
  story.pass(3_000);
  servesEverywhere(story);
});

test("a corrupt replica never leads, even if it is preferred and told to", () => {
  const story = notMadeAnew(12n);
  written(story);
  const [damaged] = story.others(story.leader()) as [SimHost, SimHost];
  damage(story, damaged);
  const leader = story.leader();
  leader.process?.run(() => {
    leader.node?.raft.transferLeader(story.group, replicaAt(story, damaged)?.id as never);
    leader.node?.env.requestIteration();
  });
  story.pass(3_000);
  expect(story.leaders()).toHaveLength(1);
  leader.process?.crash("process");
  story.waitUntil("the third leads", () => story.leaders().length === 1);
  expect(story.leader()).not.toBe(damaged);
  leader.start();
  story.pass(3_000);
  servesEverywhere(story);
});

test("a corrupt replica is rebuilt under a new id while clients continue, whichever node leads the meta group", () => {
  const story = new Story(14n);
  written(story);
  const damaged = story.leader();
  const before = replicaAt(story, damaged)?.id;
  damage(story, damaged);
  const isNew = (): boolean => {
    const replica = replicaAt(story, damaged);
    return replica !== undefined && replica.id !== before && replica.serves && votes(replica);
  };
  for (let round = 0; round < 40 && !isNew(); round += 1) {
    const leader = story.cluster.hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads === true);
    if (round % 4 === 1) {
      leader?.process?.crash("process");
      leader?.start();
    }
    story.pass(1_000);
  }
  story.waitUntil("it votes and serves", isNew);
  servesEverywhere(story);
  // Its rows alone are enough, and nobody knows the old id any more.
  const [other] = story.others(damaged) as [SimHost];
  other.process?.crash("power");
  story.waitUntil("one leads", () => story.leaders().length === 1);
  const reads = KEYS.map((key) => story.send(damaged, "get", key));
  story.waitUntil("they are read", () => reads.every(({ outcome }) => outcome === "done"));
  for (const key of KEYS) expect(checkKey(story.cluster.recorder.of(key))).toEqual({ linearizable: true });
  expect(damaged.node?.map.membership?.removed).toEqual([before]);
});

test("a node is not ready until its rebuilt replica votes, so a rolling restart does not proceed too early", () => {
  const story = new Story(14n);
  const damaged = story.others(story.leader())[0] as SimHost;
  written(story);
  const old = replicaAt(story, damaged)?.id;
  damage(story, damaged);
  let unready = 0;
  story.waitUntil("the new one votes", () => {
    const voters = replicaAt(story, story.leaders()[0] ?? damaged)?.stateMachine.applied.confState.voters ?? [];
    const replica = replicaAt(story, damaged);
    if (voters.length < 3 && replica?.corruption === undefined) {
      // The map that plans the new one may not have come yet.
      const knows = damaged.node?.map.shards[0]?.replicas.some(
        ({ node, replica: id }) => node === damaged.info.id && id !== old,
      );
      if (knows === true && damaged.node?.status().ready === false) unready += 1;
      else if (knows === true) throw new Error("it is ready before it votes");
    }
    return replica !== undefined && replica.id !== old && votes(replica);
  });
  expect(unready).toBeGreaterThan(0);
  story.waitUntil("ready", () => damaged.node?.status().ready === true);
});

test("a rebuild waits for an unfinished upgrade, and reports that", () => {
  const story = notMadeAnew(16n);
  written(story);
  const damaged = story.leader();
  const before = replicaAt(story, damaged)?.id;
  damage(story, damaged);
  story.pass(10_000);
  expect(replicaAt(story, damaged)?.id).toBe(before);
  expect(damaged.node?.map.membership).toBeUndefined();
  const text = expect.stringContaining("will be rebuilt when the upgrade is finished");
  expect(damaged.node?.status().problems).toEqual([expect.objectContaining({ kind: "replica-damaged", text })]);
  damaged.process?.run(() => expect(damaged.node?.finishUpgrade([])).toBeUndefined());
  story.pass(5_000);
  story.waitUntil("another one votes and serves", () => {
    const next = replicaAt(story, damaged);
    return next !== undefined && next.id !== before && next.serves && votes(next);
  });
  servesEverywhere(story);
});

test("a corrupt replica of the meta group is rebuilt, whichever node leads the group", () => {
  const story = new Story(15n);
  const leads = ({ node }: SimHost): boolean => node?.replicaOf(META_GROUP)?.leads === true;
  const damaged = story.cluster.hosts.find(leads) as SimHost;
  const replica = damaged.node?.replicaOf(META_GROUP) as Replica;
  damaged.process?.run(() => replica.keyspace.discardRows(new SherdError("SHERD_STORE_DAMAGED", "A block.")));
  story.waitUntil("another one votes and serves", () => {
    const next = damaged.node?.replicaOf(META_GROUP);
    return next !== undefined && next.id !== replica.id && next.serves && votes(next);
  });
  expect(damaged.node?.map.membership?.removed).toEqual([replica.id]);
  expect(story.cluster.hosts.filter(leads)).toHaveLength(1);
});

/** A compaction leaves out what it cannot read while the replica still serves: older versions of rows come to light. */
const resumesEarly: Sabotage = {
  engine: (engine) => {
    const watch = engine.watch.bind(engine);
    engine.watch = (watcher) =>
      watch({
        onFlushedToTables: (log) => watcher.onFlushedToTables(log),
        onCorruption: (_damages, resume) => resume(),
      });
    return engine;
  },
};

test("old values would reappear if a compaction continued before the corrupt rows are discarded", () => {
  const story = new Story(13n, resumesEarly);
  written(story);
  // A new process has nothing in memory, and reads what the engine has.
  const [host] = story.others(story.leader()) as [SimHost, SimHost];
  host.process?.crash("process");
  host.start();
  story.pass(3_000);
  for (let block = 0; block < 10; block += 1) {
    host.process?.run(() => host.loseRows(story.world.random.stream(`block ${block}`)));
    story.pass(100);
  }
  story.transferLeader(host);
  const reads = KEYS.map((key) => story.send(host, "get", key));
  story.waitUntil("they are read", () => reads.every(({ outcome }) => outcome !== "open"));
  expect(KEYS.every((key) => checkKey(story.cluster.recorder.of(key)).linearizable)).toBe(false);
});
