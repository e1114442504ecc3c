import { index } from "sherd/core/base";
import { KIB, namedSituation, situationOf } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { Violation, type World } from "../world/index.ts";
import { INVARIANTS, SHARD, Stage, type StageOptions } from "./stage.ts";

export const SLOW_APPLYING = "slow-applying";

/** The longest pause when a leader is lost, and when no leader has to be replaced or it hands over by itself. */
const FAILOVER_MS = 2_000;
const SMOOTH_MS = 500;

interface Situation extends StageOptions {
  readonly name: string;
  play(stage: Stage): void;
}

/** The ways in which a leader goes, and the pause that each may cause. */
const DEPARTURES: Readonly<Record<string, readonly [leave: (stage: Stage) => void, pauseMsMax: number]>> = {
  "is killed": [({ leader }) => leader.process?.crash("process"), FAILOVER_MS],
  "is cut off": [(stage) => stage.isolate(stage.leader), FAILOVER_MS],
  "shuts down": [
    (stage) => {
      const { process, node } = stage.leader;
      process?.run(() => void node?.beginShutdown());
    },
    SMOOTH_MS,
  ],
};

const withDepartures = (what: string, prepare: (stage: Stage) => void): Situation[] =>
  Object.entries(DEPARTURES).map(([how, [leave, pauseMsMax]]) => ({
    name: `the leader ${how}, and ${what}`,
    play(stage) {
      stage.slowDown(stage.followers[0]);
      prepare(stage);
      stage.expectService(stage.followers, pauseMsMax, () => leave(stage));
      stage.leader.process?.crash("process");
      stage.expectRest(0, 5_000);
    },
  }));

/** Lets the clients outrun the host for a minute. Returns the largest part of its WAL that it has not applied. */
function outrun(stage: Stage, host: SimHost): number {
  stage.slowDown(host);
  const unappliedBytes = (): number => host.node?.log.bytesFrom(SHARD, index(stage.replicaOn(host).applied + 1)) ?? 0;
  const sizes = Array.from({ length: 60 }, () => (stage.runFor(1_000), unappliedBytes()));
  return Math.max(...sizes);
}

function expectWithin(bytes: number, roomBytes: number): void {
  // The last append that a follower takes may exceed the room.
  if (bytes > roomBytes + 320 * KIB || bytes < roomBytes / 2)
    throw new Violation(INVARIANTS.room, `the backlog has reached ${bytes} bytes, with room for ${roomBytes}`);
}

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS: readonly Situation[] = [
  {
    name: "the quorum needs a follower that lags",
    play(stage) {
      const [laggard, other] = stage.followers;
      laggard.process?.crash("power");
      stage.runFor(20_000);
      laggard.slowApplying.entryMs = 250;
      laggard.start();
      stage.waitUntil("the start", () => laggard.node !== undefined);
      stage.expectService([stage.leader], 3_000, () => other.process?.crash("process"));
      stage.expectLag(laggard);
      stage.expectBoundedMemory(laggard);
    },
  },
  ...withDepartures("one follower lags", () => {}),
  ...withDepartures("the follower that lags has the longer log", (stage) => {
    const [laggard, other] = stage.followers;
    stage.cluster.network.slow(stage.leader.info.id, other.info.id, 150, Number.POSITIVE_INFINITY);
    const { lastIndex } = stage.replicaOn(laggard);
    stage.waitUntil("a longer log", () => stage.replicaOn(laggard).lastIndex > lastIndex + 2);
  }),
  {
    name: "the preferred leader restarts with a backlog",
    play(stage) {
      const { leader, followers } = stage;
      leader.process?.crash("power");
      stage.runFor(10_000);
      leader.slowApplying.entryMs = 250;
      for (const forMs of [10_000, 65_000]) {
        leader.process?.crash("power");
        leader.start();
        stage.expectService(followers, SMOOTH_MS, () => stage.expectRest(0, forMs));
        stage.expectLag(leader);
        stage.expectBoundedMemory(leader);
      }
      leader.slowApplying.entryMs = 0;
      stage.waitUntil("the leadership returns", () => stage.replicaOn(leader).leads);
    },
  },
  {
    name: "all replicas lag after a restart",
    play(stage) {
      const [first, second] = stage.followers;
      stage.slowDown(first, second);
      stage.leader.process?.crash("power");
      for (const host of stage.followers) {
        host.process?.crash("power");
        host.start();
      }
      stage.leaderOf(SHARD);
      stage.expectRest(1, 10_000);
      // The replica that is done first must serve, whichever has been elected.
      stage.expectService(stage.followers, FAILOVER_MS, () => {
        first.slowApplying.entryMs = 0;
      });
    },
  },
  {
    name: "the backlog fills the WAL",
    log: { pinnedBytesMax: 1_024 * KIB, floorBytesPerSecond: 32 * KIB },
    play(stage) {
      const [laggard] = stage.followers;
      expectWithin(outrun(stage, laggard), laggard.node?.log.room.backlogBytesMax ?? 0);
    },
  },
  {
    name: "clients give way before the backlog fills the WAL",
    log: { pinnedBytesMax: 4_096 * KIB, floorBytesPerSecond: KIB },
    play(stage) {
      const [laggard] = stage.followers;
      const [bytes, roomBytes] = [outrun(stage, laggard), laggard.node?.log.room.backlogBytesMax ?? 0];
      if (bytes > roomBytes / 2) throw new Violation(INVARIANTS.room, `the clients have written ${bytes} bytes ahead`);
    },
  },
];

/** Returns the number of writes. Throws a `Violation` if an invariant is broken. */
export function playSlowApplying(world: World, options: DriverOptions): number {
  const situation = namedSituation(options, SITUATIONS, ({ name }) => name) ?? situationOf(world, SITUATIONS);
  world.coverage.count(`fault: ${situation.name}`);
  const stage = new Stage(world, options.sabotage, situation);
  situation.play(stage);
  stage.finish();
  return stage.writes;
}
