import { assert, groupId, REQUEST_MS_MAX } from "sherd/core/base";
import { Role } from "sherd/core/raft";
import type { Argv } from "../checkers/model/index.ts";
import { Cluster } from "../cluster.ts";
import { Harness, KIB, namedSituation, situationOf } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import type { Program } from "../transactions/index.ts";
import { ProgramRunner } from "../workload/program-runner.ts";
import { Violation, type World } from "../world/index.ts";
import { ResendCounter } from "./counter.ts";

export const RESENDS = "resends";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "requests wait",
  "appends wait",
  "replies wait",
  "cross-shard writes wait",
  "heartbeats wait",
  "a transfer fails",
] as const;

/** With so few values, each takes longer to cross a link than the timer that resends. */
const CLIENTS = 6;
/** With half the values, the links are so slow that the smallest send window takes longer than an election timeout. */
const clientsIn = (situation: (typeof SITUATIONS)[number]): number =>
  situation === "heartbeats wait" ? CLIENTS / 2 : CLIENTS;
const SHARD = groupId(1);
const VALUE_BYTES = 900 * KIB;
const NO_RESEND = "nothing is resent over a connection that still has it";
const KEEPS_LEADERS = "a full link causes no election";
const NO_ERROR = "a full link only slows its clients down";

const valueFor = (key: string): string => key.padEnd(VALUE_BYTES);

function startCluster(world: World, sabotage: Sabotage): Cluster {
  const sizes = { log: { directory: "log", segmentBytes: 32 * KIB * KIB }, store: { cacheBytesMax: 64 * KIB * KIB } };
  const { cluster } = new Harness(world, { shards: 2, sabotage, sizes });
  for (const { clocks } of cluster.hosts) clocks.isExact = true;
  cluster.start();
  world.runFor(6_000);
  return cluster;
}

/** Sends each command on a connection of its own, all at once, and checks the replies. */
function runAll(world: World, host: SimHost, commands: readonly Argv[], afterEvent?: () => void): void {
  const setup = [["sherd.option", "atomic-multi-key-commands", "yes"]];
  let left = commands.length;
  for (const command of commands) {
    const name = command.slice(0, 2).join(" ");
    function* next(): Program {
      const reply = (yield { commands: [command] })?.[0]?.reply;
      if (reply !== (command[0] === "get" ? valueFor(command[1] as string) : "OK"))
        throw new Violation(NO_ERROR, `${name}: ${JSON.stringify(reply ?? "no reply").slice(0, 200)}`);
      left -= 1;
    }
    new ProgramRunner(world, { name, setup, next }, () => [host]).run(() => {});
  }
  world.runFor(6 * REQUEST_MS_MAX, () => {
    afterEvent?.();
    return left === 0;
  });
  if (left > 0) throw new Violation(NO_ERROR, `${left} requests have no reply`);
}

/** Starts a leadership transfer if a value is in the log, which the successor cannot get in time. Returns true if so. */
function transferToLaggard(hosts: readonly SimHost[], successor: SimHost): boolean {
  const leader = hosts.find(({ node }) => node?.replicaOf(SHARD)?.leads === true);
  const [from, to] = [leader?.node?.replicaOf(SHARD), successor.node?.replicaOf(SHARD)];
  if (from === undefined || to === undefined || from.requests.proposals.inLogBytes < VALUE_BYTES) return false;
  leader?.process?.run(() => {
    leader.node?.raft.transferLeader(SHARD, to.id);
    leader.node?.requestIteration();
  });
  return true;
}

/** Returns the number of requests. Throws a `Violation` if an invariant is broken. */
export function playResends(world: World, options: DriverOptions): number {
  const situation = namedSituation(options, SITUATIONS, String) ?? situationOf(world, SITUATIONS);
  const counter = new ResendCounter();
  const { hosts, network } = startCluster(world, { ...options.sabotage, links: (links) => counter.observe(links) });
  // The hash tag "b" is in the first shard, and "a" in the second.
  const keys = Array.from({ length: clientsIn(situation) }, (_, at) => `{b}${at}`);
  const random = world.random.stream(RESENDS);
  const entry = random.pick(hosts.filter(({ node }) => node?.replicaOf(SHARD)?.leads !== true));
  let commands: Argv[] = keys.map((key) => ["set", key, valueFor(key)]);
  if (situation === "replies wait") {
    runAll(world, entry, commands);
    // The send windows have grown on the unlimited links, and shrink in a pause.
    world.runFor(1_000);
    commands = keys.map((key) => ["get", key]);
  } else if (situation === "cross-shard writes wait") {
    commands = keys.map((key) => ["mset", key, valueFor(key), `{a}${key}`, "v"]);
  }
  // One pass of the values over a link takes longer than the timeout of a request.
  const bytesPerMs = (keys.length * VALUE_BYTES) / (random.between(1.5, 1.8) * REQUEST_MS_MAX);
  const senders = situation === "requests wait" ? [entry] : hosts.filter((host) => host !== entry);
  for (const from of senders)
    for (const to of hosts) if (to !== from) network.slow(from.info.id, to.info.id, 0, bytesPerMs);
  world.trace.event(`fault: ${situation} (${entry.name})`);
  world.coverage.count(`fault: ${situation}`);
  let campaigner: SimHost | undefined;
  let isTransferDue = situation === "a transfer fails";
  const startMs = world.nowMs;
  runAll(world, entry, commands, () => {
    if (isTransferDue) isTransferDue = !transferToLaggard(hosts, entry);
    campaigner ??= hosts.find(({ node }) =>
      [...(node?.replicas() ?? [])].some(({ role }) => role === Role.preCandidate),
    );
  });
  // An election also makes nodes resend, so it is reported first.
  if (campaigner !== undefined) throw new Violation(KEEPS_LEADERS, `${campaigner.name} has begun to campaign`);
  if (Object.values(counter.resent).some((count) => count > 0))
    throw new Violation(NO_RESEND, JSON.stringify(counter.resent));
  assert(!isTransferDue, "the transfer has started");
  assert(world.nowMs - startMs > REQUEST_MS_MAX && counter.compared > 0, "the values have waited for a link");
  return commands.length;
}
