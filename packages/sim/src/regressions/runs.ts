import type { CoverageProbe } from "sherd/core/base";
import { slowFlushes } from "../bugs/index.ts";
import type { Sabotage } from "../node/index.ts";
import { PROBE_PREFIX, type RunOptions, runSeed } from "../run.ts";
import { type Goal, problemOf } from "../seeds/index.ts";
import {
  catchUpFromLog,
  catchUpFromSnapshot,
  expireFieldDuringFlush,
  loseNodeMessages,
  loseShardMessages,
  moveSlotWithoutItsSession,
  repeatForwardedWrites,
  searchDuringWrites,
} from "./scripts.ts";
import {
  crashAfterInstall,
  crashWhileCatchingUp,
  flushesOnClusterPort,
  frequentTransfers,
  lateCoordinator,
  lateReplica,
  lostChunks,
  lostRepairReplies,
  upgradeDuringSnapshot,
} from "./timings.ts";

/** A case in which sherd or a checker was once wrong, or that drawn runs hardly ever reach. Its seed is searched for. */
export interface Regression {
  readonly name: string;
  readonly what: string;
  readonly run: Partial<Omit<RunOptions, "seed" | "sabotage">>;
  /** Creates hooks that make a rare case frequent. Unlike a bug's hooks, they must leave the cluster correct. */
  readonly timing?: () => Sabotage;
  /** The coverage counters that together show that a run has reached the case. */
  readonly reaches: readonly [string, ...string[]];
}

const probe = (name: CoverageProbe): string => `${PROBE_PREFIX}${name}`;
const MEMBERS = { profile: "members", workloads: ["hash-order"], commandNames: ["hvals"], engine: "memory" } as const;
const TRANSACTIONS = { profile: "fault-free", workloads: ["transactions"], startsNew: true } as const;

export const regressions: readonly Regression[] = [
  {
    name: "field-expiry-during-flush",
    what: "a field expiry changes during a flush",
    run: { script: expireFieldDuringFlush },
    timing: slowFlushes,
    reaches: [probe("store: first field expiry changes during a flush")],
  },
  {
    name: "write-at-new-replica",
    what: "a replica is created while a write is forwarded to its leader",
    run: TRANSACTIONS,
    timing: lateReplica,
    reaches: ["new replica: a session's write is in flight"],
  },
  {
    name: "snapshot-closed-during-upgrade",
    what: "a client closes a snapshot while a shard is behind the coordinator's format level",
    run: { ...TRANSACTIONS, engine: "memory", profileChanges: { upgrades: true } },
    timing: upgradeDuringSnapshot,
    reaches: ["upgrade: snapshot renewed or closed at another level"],
  },
  {
    name: "first-coordinator-late",
    what: "a request waits for the first coordinator for longer than a reply may take",
    run: TRANSACTIONS,
    timing: lateCoordinator,
    reaches: ["bootstrap: request waits long"],
  },
  {
    name: "transfer-during-session-write",
    what: "a leadership is transferred during a write in a client's session",
    run: TRANSACTIONS,
    timing: frequentTransfers,
    reaches: ["excuse: new leader during a session's write"],
  },
  {
    name: "several-pipelines-escalated",
    what: "several pipelines are escalated in a run with tiny limits and no faults",
    run: {
      ...TRANSACTIONS,
      workloads: ["transactions", "pipelines", "order-modes"],
      nodes: 5,
      profileChanges: { tinyLimits: 1 },
    },
    reaches: [probe("pipeline: second pipeline escalated"), "run with tiny limits"],
  },
  {
    name: "parked-read-overtaken",
    what: "a read waits for a slow disk while the engine writes, with crashes and a tiny cache",
    run: { profile: "key-index", engine: "leveldb" },
    reaches: ["engine: a parked read was overtaken by a write"],
  },
  {
    name: "hash-order-during-moves",
    what: "small hashes keep their insertion order while slots move",
    run: { profile: "moves", workloads: ["hash-order"], commandNames: ["hvals"], startsNew: true },
    reaches: [probe("move: slots handed over"), "hash order: checked"],
  },
  {
    name: "script-times-during-moves",
    what: "scripts on a key get distinct times while slots move and clocks jump",
    run: { profile: "moves", workloads: ["script-times"], commandNames: ["lpos"], startsNew: true },
    reaches: [probe("move: slots handed over"), "script time: checked"],
  },
  {
    name: "join-after-corruption",
    what: "a node joins after a disk has lost rows",
    run: { ...MEMBERS, profileChanges: { corruptsMember: "before a join" } },
    reaches: ["members: join after corruption"],
  },
  {
    name: "corruption-after-join",
    what: "a disk loses rows after a node has joined",
    run: { ...MEMBERS, profileChanges: { corruptsMember: "after a join" } },
    reaches: ["members: corruption after a join"],
  },
  {
    name: "crash-after-install",
    what: "a node restarts with a snapshot that its WAL does not know",
    run: { script: catchUpFromSnapshot },
    timing: crashAfterInstall,
    reaches: [probe("restart: log reset to the store's applied index")],
  },
  {
    name: "crash-while-catching-up",
    what: "a node restarts with a commit index whose entries were in a torn frame",
    run: { script: catchUpFromLog },
    timing: crashWhileCatchingUp,
    reaches: [probe("restart: commit index beyond the log's end")],
  },
  {
    name: "flush-meets-locks",
    what: "a FLUSHDB on the cluster port reaches a shard that a cross-shard batch has locked",
    run: TRANSACTIONS,
    timing: flushesOnClusterPort,
    reaches: [probe("keyspace: clear or swap waits for locks")],
  },
  {
    name: "last-chunk-lost",
    what: "a snapshot ends without its last chunk",
    run: { script: catchUpFromSnapshot },
    timing: lostChunks,
    reaches: [probe("snapshot: chunk missing")],
  },
  {
    name: "repair-repeated",
    what: "the repair after a lost quorum starts again, because replies are lost",
    run: { profile: "lost-quorum" },
    timing: lostRepairReplies,
    reaches: [probe("recovery: repair attempted again")],
  },
  {
    name: "session-expired-at-source",
    what: "a slot moves to a shard that has a client's session, from one in which it may have expired",
    run: { script: moveSlotWithoutItsSession },
    reaches: [probe("client session: unknown for a moved slot")],
  },
  {
    name: "forwarded-write-repeated",
    what: "a forwarded write arrives again after its reply was acknowledged",
    run: { script: repeatForwardedWrites },
    reaches: [probe("session: duplicate of an acknowledged command")],
  },
  {
    name: "search-during-writes",
    what: "a search pauses the writes that keep it from getting a view",
    run: { script: searchDuringWrites },
    reaches: [probe("index: applying paused for a view")],
  },
  {
    name: "command-skipped",
    what: "an operator skips a failed command",
    run: { profile: "failed-commands", situation: "skip" },
    reaches: [probe("failed command: skipped")],
  },
  {
    name: "wal-write-hangs",
    what: "a node gives up on a write to its WAL",
    run: { profile: "faulty-disks", situation: "WAL writes hang" },
    reaches: [probe("log: write hangs")],
  },
  {
    name: "shard-messages-lost",
    what: "nodes get no messages of scripts for longer than the leaders keep them",
    run: { script: loseShardMessages },
    reaches: [probe("pubsub: a group's leader is silent"), probe("pubsub: missing messages are no longer kept")],
  },
  {
    name: "node-messages-lost",
    what: "no node confirms a PUBLISH, and forwarded publish records are lost",
    run: { script: loseNodeMessages },
    reaches: [probe("pubsub: missing messages do not arrive"), probe("pubsub: publish not recorded")],
  },
  {
    name: "lane-stalls",
    what: "a drawn run sends requests on lanes, from which some go home",
    run: { profile: "proxy", steps: 1_000 },
    reaches: [
      probe("proxy: request sent on a lane"),
      probe("proxy: lane stalled"),
      probe("proxy: lane's request goes home"),
      probe("proxy: transaction in a round"),
    ],
  },
];

export const regressionByName = (name: string): Regression | undefined =>
  regressions.find((regression) => regression.name === name);

export const optionsOfRegression = ({ run, timing }: Regression, seed: bigint): RunOptions => ({
  steps: 500,
  nodes: 3,
  shards: 2,
  isOld: false,
  ...run,
  seed,
  ...(timing && { sabotage: timing() }),
});

/** Every run of the search must pass, whether or not it reaches the case. */
export const goalOfRegression = (regression: Regression): Goal => ({
  name: regression.name,
  run: (seed) => runSeed(optionsOfRegression(regression, seed)),
  failureOf(result) {
    const failure = problemOf(result);
    return failure && `${failure}\nRepeat: npm run sim -- --regression ${regression.name} --seed ${result.seed}`;
  },
  missOf({ coverage }) {
    const missed = regression.reaches.find((name) => coverage.of(name) === 0);
    return missed && `"${missed}" was not reached`;
  },
});
