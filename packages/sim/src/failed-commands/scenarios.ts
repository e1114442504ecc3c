import { type Lsn, META_GROUP } from "sherd/core/base";
import { ParticipantFeature } from "sherd/core/execution/state-machine";
import { skippedFileOf } from "sherd/core/node";
import { membersOf } from "sherd/core/replication/cluster";
import { MessageTag } from "sherd/core/replication/messages";
import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { namedSituation } from "../harness.ts";
import { PlantedException, type SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { Violation, type World } from "../world/index.ts";
import { FaultyCluster, POISON } from "./faulty-cluster.ts";

export const FAILED_COMMANDS = "failed-commands";

const KEY = "{a}text";
const BEFORE = "before ";
/** A request that waits for a leader takes three seconds. */
const QUICK_MS = 1_000;
const STOP_MS_MAX = 30_000;
const TRANSACTION: readonly Argv[] = [["multi"], ["copy", KEY, "{a}copy"], ["copy", KEY, "{b}copy"], ["exec"]];

function check(isMet: boolean, invariant: string, seen?: Seen): void {
  if (!isMet) throw new Violation(invariant, `the client saw ${showReply(seen ?? null)}`);
}

const isError = (reply: Seen | undefined, words: string): boolean =>
  reply instanceof Failure && reply.message.includes(words);

function leaderOf(run: FaultyCluster): SimHost {
  const find = (): SimHost | undefined => run.hosts.find((host) => run.replicaAt(host)?.leads);
  run.waitUntil("a leader", () => find() !== undefined);
  return find() as SimHost;
}

/** Sends the failing command between two others, which usually share its entry. */
function poison(run: FaultyCluster, faulty: readonly SimHost[]): void {
  run.insist(["get", KEY]);
  run.faulty = faulty;
  run.call(leaderOf(run), ["incr", "{a}count"], ["append", KEY, POISON], ["incr", "{a}count"]);
}

/** Returns the LSN. */
function awaitStop(run: FaultyCluster, hosts: readonly SimHost[] = run.running): Lsn {
  const lsns = (): Lsn[] => hosts.flatMap((host) => run.replicaAt(host)?.commandStop?.failed.lsn ?? []);
  run.waitUntil("the replicas stop", () => lsns().length === hosts.length, { msMax: STOP_MS_MAX });
  return lsns()[0] as Lsn;
}

const resume = (run: FaultyCluster, host: SimHost, step: string, lsn: Lsn): Seen | undefined =>
  run.call(host, ["cluster", "resume", step, `${run.group}`, `${lsn}`]);

/** Asks until the command is skipped, or is refused with these words. */
function skip(run: FaultyCluster, lsn: Lsn, refusal?: string): void {
  run.waitUntil("a decision on the skip", () => {
    const host = run.random.pick(run.running);
    const outcome = resume(run, host, "outcome", lsn);
    if (outcome === "decided" || outcome === "fencing") return outcome === "decided";
    const isRefused = (reply: Seen | undefined): boolean => refusal !== undefined && isError(reply, refusal);
    return isRefused(outcome) || isRefused(resume(run, host, "skip", lsn));
  });
}

function retryWithFix(run: FaultyCluster, lsn: Lsn): void {
  run.faulty = [];
  run.waitUntil("every replica goes on", () => {
    for (const host of run.running) if (run.replicaAt(host)?.commandStop !== undefined) resume(run, host, "retry", lsn);
    return run.running.every((host) => (run.replicaAt(host)?.stateMachine.applied.lsn ?? 0) > lsn);
  });
}

function checkContained(run: FaultyCluster): void {
  run.endRandomFaults();
  run.waitUntil("all nodes are ready", () => run.running.every(({ node }) => node?.status().ready));
  const processes = run.running.map(({ process }) => process);
  const requests = [
    `get ${KEY}`,
    "set {a}other 1",
    "dbsize",
    "keys *",
    "blpop {a}list 0",
    "copy {b}x {a}x",
    "flushall",
  ];
  for (const request of requests) {
    run.waitUntil(`a quick error for ${request} that names the cause`, () => {
      const sentMs = run.world.nowMs;
      const reply = run.call(run.random.pick(run.running), request.split(" "));
      return isError(reply, "APPEND at LSN") && run.world.nowMs - sentMs < QUICK_MS;
    });
  }
  run.insist(["multi"], ["set", "{b}x", "1"], ["set", "{c}x", "1"], ["exec"]);
  const logStarts = run.running.map(({ node }) => node?.log.stats.writtenBytes ?? 0);
  run.waitUntil("the WAL is truncated although a replica has stopped", () => {
    run.insist(["set", "{b}filler", "x".repeat(20_000)]);
    return run.running.every(({ node }, at) => {
      const writtenBytes = (node?.log.stats.writtenBytes ?? 0) - (logStarts[at] as number);
      return node !== undefined && node.log.retainedBytes < writtenBytes;
    });
  });
  check(
    processes.every((process) => process?.alive),
    "a node with a stopped replica stays up",
  );
  run.hasRandomFaults = true;
}

/** The leader applies and acknowledges the command. The others stop, and do not hear that they could be rebuilt. */
function poisonFollowers(run: FaultyCluster): { leader: SimHost; lsn: Lsn } {
  run.clients.stop();
  run.waitUntil("idle clients", () => run.clients.areIdle);
  const leader = leaderOf(run);
  run.drops = ({ tag }, from) => tag === MessageTag.stopReports && from === leader.name;
  poison(
    run,
    run.hosts.filter((host) => host !== leader),
  );
  return { leader, lsn: awaitStop(run, run.faulty) };
}

/** Each scenario returns whether the failing command must have taken effect. */
const SCENARIOS: Readonly<Record<string, (run: FaultyCluster) => boolean>> = {
  "retry with a fixed release": (run) => {
    poison(run, run.hosts);
    run.hasRandomFaults = true;
    const lsn = awaitStop(run);
    checkContained(run);
    resume(run, run.random.pick(run.hosts), "retry", lsn);
    run.runFor(6_000);
    awaitStop(run);
    retryWithFix(run, lsn);
    return true;
  },
  skip: (run) => {
    poison(run, run.hosts);
    run.hasRandomFaults = true;
    const lsn = awaitStop(run);
    skip(run, lsn);
    const file = skippedFileOf(run.group, lsn);
    run.waitUntil("the command is saved", () => run.hosts.some(({ disk }) => disk.paths().includes(file)));
    return false;
  },
  "a replica that has applied the skipped command returns": (run) => {
    const { leader, lsn } = poisonFollowers(run);
    skip(run, lsn, "may have applied it");
    run.switchOff(leader);
    skip(run, lsn);
    run.insist(["get", KEY]);
    // It does not learn of the decision for a while, and is offered the leadership.
    run.drops = (message, _from, to) =>
      to === leader && (message.tag === MessageTag.map || ("group" in message && message.group === META_GROUP));
    run.switchOn(leader);
    for (let attempt = 0; attempt < 5; attempt += 1) {
      const [host, target] = [leaderOf(run), run.replicaAt(leader)?.id];
      if (target !== undefined) host.process?.run(() => host.node?.raft.transferLeader(run.group, target));
      run.runFor(600);
      const value = run.call(run.random.pick(run.faulty), ["get", KEY]);
      check(value !== BEFORE + POISON, "a skipped command has no effect", value);
    }
    return false;
  },
  "a committed transaction follows the command": (run) => {
    const { leader, lsn } = poisonFollowers(run);
    run.insist(...TRANSACTION);
    run.switchOff(leader);
    run.hasRandomFaults = true;
    skip(run, lsn, "committed cross-shard transaction");
    retryWithFix(run, lsn);
    return true;
  },
  "only some replicas fail": (run) => {
    const healthy = run.random.pick(run.hosts);
    const others = run.hosts.filter((host) => host !== healthy);
    poison(run, others.slice(run.random.below(others.length)));
    run.hasRandomFaults = true;
    run.runFor(8_000);
    return true;
  },
  "the only healthy replica lacks the command": (run) => {
    const healthy = run.random.pick(run.hosts);
    run.clients.stop();
    run.switchOff(healthy);
    poison(run, run.running);
    awaitStop(run);
    run.switchOn(healthy);
    run.waitUntil("the stopped replicas are rebuilt", () => {
      const copies = run.hosts
        .flatMap((host) => run.replicaAt(host) ?? [])
        .filter(({ corruption, applied }) => corruption === undefined && applied > 0);
      const downCount = run.hosts.filter(({ node }) => node === undefined).length;
      check(copies.length + downCount >= 2, "a rebuild leaves more than one copy");
      return copies.length === run.hosts.length && copies.every(({ serves }) => serves);
    });
    return true;
  },
  "the process dies without an exception": (run) => {
    run.effect = "die";
    poison(run, run.hosts);
    run.clients.stop();
    const lsn = awaitStop(run);
    checkContained(run);
    const isFixed = run.random.chance(0.5);
    // The replicas try again by themselves.
    if (isFixed) run.faulty = [];
    else skip(run, lsn);
    return isFixed;
  },
  "a step of two-phase commit fails": (run) => {
    run.clients.stop();
    run.waitUntil("idle clients", () => run.clients.areIdle);
    // All replicas apply the `finish` of the last batch first, so that they stop at the same one.
    run.runFor(1_000);
    const { prototype } = ParticipantFeature;
    const finish = Reflect.get(prototype, "finish");
    const countPrepared = (): number =>
      run.hosts.filter((host) => run.replicaAt(host)?.stateMachine.lockingBatch?.prepared).length;
    // A restarted node applies earlier steps again, and must not stop at one of those.
    let failing: number | undefined;
    prototype.finish = function (message, version) {
      const before = countPrepared();
      const reply = finish.call(this, message, version);
      // The count changes only if the replica belongs to the faulty shard.
      if (countPrepared() === before) return reply;
      failing ??= version;
      if (version === failing) throw new PlantedException("planted mistake");
      return reply;
    };
    let lsn: Lsn;
    try {
      run.call(leaderOf(run), ...TRANSACTION);
      lsn = awaitStop(run);
      skip(run, lsn, "internal operation");
      check(
        resume(run, run.random.pick(run.hosts), "outcome", lsn) instanceof Failure,
        "only commands of clients are skipped",
      );
    } finally {
      prototype.finish = finish;
    }
    retryWithFix(run, lsn);
    return false;
  },
};

function checkOutcome(run: FaultyCluster, hasEffect: boolean): void {
  const { world, hosts, clients } = run;
  const [here, there] = ["{a}copy", "{b}copy"].map((key) => run.insist(["get", key]));
  check(here === there, "a cross-shard transaction is atomic", [here ?? null, there ?? null]);
  const value = run.insist(["get", KEY]);
  check(value === (hasEffect ? BEFORE + POISON : BEFORE), "a failed command takes effect once, or is skipped", value);
  run.waitUntil("all replicas serve", () =>
    hosts.every((host) => {
      const isComplete = host.node !== undefined && membersOf(host.node.map, run.group).length === hosts.length;
      return isComplete && run.replicaAt(host)?.serves && host.node?.status().ready;
    }),
  );
  // Every replica replays its log, perhaps with the skipped command.
  for (const { process } of hosts) process?.crash("power");
  const sinceMs = world.nowMs;
  clients.start();
  run.waitUntil("all clients are served", () => clients.areServedSince(sinceMs, 1));
  clients.stop();
  run.waitUntil("idle clients", () => clients.areIdle);
  clients.check(
    { atMs: 0, keptUntilMs: () => 0, areShardsComplete: true, isCoordinatorComplete: true },
    (what, isReached) => run.waitUntil(what, isReached),
  );
  run.checkReplicas();
  run.waitUntil("the records are deleted", () =>
    hosts.every(({ disk }) => !disk.paths().some((path) => /^failed-.*json$/.test(path))),
  );
}

/** Returns the number of requests. Consecutive seeds take each scenario in turn. Throws a `Violation`. */
export function playFailedCommands(world: World, options: DriverOptions): number {
  const run = new FaultyCluster(world, options);
  run.waitUntil("a ready cluster", () => run.hosts.every(({ node }) => node?.status().ready));
  run.insist(["set", KEY, BEFORE]);
  run.clients.start();
  run.runFor(run.random.between(500, 2_000));
  // With fewer than three nodes, no replica can be absent.
  const scenarios = Object.entries(SCENARIOS).slice(0, options.nodes < 3 ? 2 : undefined);
  const [name, play] =
    namedSituation(options, scenarios, ([what]) => what) ??
    (scenarios[Number(options.seed % BigInt(scenarios.length))] as (typeof scenarios)[number]);
  world.trace.event(`fault: ${name}`);
  world.coverage.count(`fault: ${name}`);
  const hasEffect = play(run);
  run.endRandomFaults();
  run.clients.stop();
  run.drops = undefined;
  for (const host of run.hosts) run.switchOn(host);
  checkOutcome(run, hasEffect);
  return run.clients.operations;
}
