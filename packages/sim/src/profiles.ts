import {
  ADDRESS_FAULTS,
  CLOCK_FAULTS,
  CORRUPTION_FAULTS,
  DISK_FAULTS,
  FAULT_KINDS,
  NETWORK_FAULTS,
  PROCESS_FAULTS,
} from "./faults/index.ts";
import type { ProfileKind } from "./profile-kind.ts";
import { Random } from "./world/index.ts";

const OF_MEMBERS = [...PROCESS_FAULTS, ...NETWORK_FAULTS, "transfer leader", "shutdown"];
/**
 * The fault kinds that are compatible with membership changes. Disk corruption is excluded because the fault budget
 * knows only the initial members, and address faults because joining nodes are given the initial addresses.
 */
export const WITH_MEMBERS: readonly string[] = [
  ...OF_MEMBERS,
  ...CLOCK_FAULTS,
  "disk hangs",
  "disk slow",
  "disk operation slow",
];

const ARCHIVE: ProfileKind = {
  what: "a continuous backup under all fault kinds, with moves of slots, and restores to many times and before flushes",
  faults: FAULT_KINDS,
  share: 0.4,
  network: "any",
  leveldb: 0.2,
  everyMs: [500, 4_000],
  targeted: {
    "at a batch's step": 0.4,
    "at a move's step": 0.3,
    "flush during a move": 0.5,
    "deposed unawares": 0.6,
  },
  moves: 0.6,
  parts: 0.2,
  archive: 1,
};

/** Describes a profile whose faults come from its driver (`drivers.ts`). */
const scripted = (what: string, leveldb = 0): ProfileKind => ({ what, faults: [], share: 0, network: "good", leveldb });

const EVERYTHING = "everything";

export const PROFILES: Readonly<Record<string, ProfileKind>> = {
  [EVERYTHING]: {
    what: "a drawn cluster with drawn settings, workloads, operators and fault kinds",
    drawsCluster: true,
    hasLastingFault: true,
    faults: FAULT_KINDS,
    share: [0.12, 0.3, 0.6],
    network: "any",
    leveldb: 0.3,
    members: 0.3,
    rivals: true,
    targeted: {
      "answers lost": 0.4,
      "restart to lead": 0.4,
      "deposed unawares": 0.3,
      "at a batch's step": 0.3,
      "at a move's step": 0.3,
      "flush during a move": 0.3,
      "all disks nearly full": 0.1,
      straggler: 0.2,
    },
    transactions: 0.5,
    moves: 0.4,
    retryingClients: { share: 0.6, count: 1 },
    parts: 0.2,
    leases: 0.25,
    eagerLeaders: 0.3,
    tight: 0.1,
    pubsub: 0.6,
    archive: 0.35,
    standby: 0.5,
    eviction: 0.12,
    proxies: 0.4,
    search: { alone: 0.12, beside: 0.3 },
  },
  default: {
    what: "each fault kind in about half of the runs, with retries and competing membership changes",
    faults: FAULT_KINDS,
    share: 0.5,
    network: "any",
    leveldb: 0.5,
    members: 0.3,
    rivals: true,
    targeted: { "answers lost": 0.7, "restart to lead": 0.7, "at a batch's step": 0.4 },
    transactions: 0.6,
    moves: 0.4,
    retryingClients: { share: 0.7, count: 1 },
    parts: 0.2,
    leases: 0.25,
    eagerLeaders: 0.3,
  },
  availability: {
    what: "all untargeted fault kinds, seconds apart and under a light load, so that each one's pause is judged and measured",
    faults: FAULT_KINDS,
    share: 0.5,
    network: "good",
    leveldb: 0.2,
    everyMs: [2_000, 8_000],
    faultsMsMin: 45_000,
    workloads: ["availability"],
    clients: 2,
    tinyLimits: 0,
  },
  parts: {
    what: "writes that travel in parts, with crashes, partitions, snapshots and retries",
    faults: OF_MEMBERS,
    share: 0.7,
    network: "any",
    leveldb: 0.3,
    targeted: { "answers lost": 0.7, "restart to lead": 0.7 },
    retryingClients: { share: 0.7, count: 1 },
    parts: 1,
  },
  "fault-free": { what: "no faults", faults: [], share: 0, network: "good", leveldb: 0.5 },
  network: {
    what: "partitions and unreliable links",
    faults: NETWORK_FAULTS,
    share: 0.7,
    network: "bad",
    leveldb: 0.5,
  },
  disk: {
    what: "slow, full, failing or corrupting disks, with crashes",
    faults: [...DISK_FAULTS, ...PROCESS_FAULTS],
    share: 0.7,
    network: "good",
    leveldb: 0.5,
  },
  clocks: {
    what: "clock drift and jumps, pauses and isolated nodes",
    faults: [...CLOCK_FAULTS, "pause", "isolate", "transfer leader"],
    share: 0.8,
    network: "any",
    leveldb: 0.5,
  },
  leases: {
    what: "read leases and leaders that follow the traffic, with drifting clocks, pauses and leaders that are cut off",
    faults: [...CLOCK_FAULTS, "pause", "isolate", "slow link", "crash", "transfer leader"],
    share: 0.8,
    network: "any",
    leveldb: 0.3,
    everyMs: [300, 2_000],
    targeted: { "deposed unawares": 1, "restart to lead": 0.5 },
    moves: 0.3,
    members: 0.2,
    leases: 1,
    eagerLeaders: 0.5,
  },
  crashes: {
    what: "process crashes, power failures and pauses",
    faults: PROCESS_FAULTS,
    share: 0.8,
    network: "any",
    leveldb: 0.5,
  },
  addresses: {
    what: "restarts at new addresses or with an empty disk, with partitions",
    faults: [...ADDRESS_FAULTS, "crash", "isolate", "one way", "cut"],
    share: 0.7,
    network: "any",
    leveldb: 0.5,
  },
  tight: {
    what: "tiny limits and slow disks, with crashes and unreliable links",
    faults: [...PROCESS_FAULTS, ...NETWORK_FAULTS, "disk hangs", "disk slow", "transfer leader"],
    share: 0.4,
    network: "any",
    leveldb: 0.5,
    tight: 1,
    withoutBackpressure: 0.3,
  },
  "key-index": {
    what: "restarts after which the key index is loaded slot by slot on demand, with a tiny cache and moves of slots",
    faults: [...PROCESS_FAULTS, "shutdown", "transfer leader"],
    share: 0.8,
    network: "good",
    leveldb: 0.5,
    moves: 0.3,
    store: {
      keyIndexStartBytesMax: 0,
      keyIndexRangeSlots: 1,
      keyIndexLookupsMin: 1,
      cacheBytesMax: 1_024,
      flushAgeMs: 200,
    },
  },
  repeats: {
    what: "clients that retry in their own sessions, with crashes and unreliable links",
    faults: [...PROCESS_FAULTS, ...NETWORK_FAULTS, "transfer leader"],
    share: 0.6,
    network: "any",
    leveldb: 0.5,
    retryingClients: { share: 1, count: 3 },
  },
  transactions: {
    what: "requests over several shards, with faults at each step of their commit, clock skew and full disks",
    faults: [...CLOCK_FAULTS, "disk full", "disk slow", "crash", "cut", "slow link", "transfer leader"],
    share: 0.5,
    network: "any",
    leveldb: 0.3,
    everyMs: [1_000, 6_000],
    targeted: { "at a batch's step": 1 },
    transactions: 1,
  },
  moves: {
    what: "slots that move between shards, with faults at each step of a move, clock skew and retries",
    faults: [...CLOCK_FAULTS, "disk slow", "crash", "cut", "slow link", "transfer leader"],
    share: 0.5,
    network: "any",
    leveldb: 0.3,
    everyMs: [1_000, 6_000],
    targeted: { "at a move's step": 1, "flush during a move": 0.7, "answers lost": 0.3 },
    transactions: 0.5,
    retryingClients: { share: 0.8, count: 2 },
    moves: 1,
  },
  "old-clusters": scripted("the recorded, killed cluster of an old release is migrated under faults", 1),
  "last-upgrade": {
    what: "an upgrade from the last release under all fault kinds, with requests over several shards and moves of slots",
    faults: FAULT_KINDS,
    share: 0.3,
    network: "any",
    leveldb: 0.3,
    everyMs: [1_000, 6_000],
    transactions: 0.7,
    moves: 0.5,
    upgrades: true,
  },
  members: {
    what: "nodes that join, leave, fail permanently and lose rows, with crashes and unreliable links",
    faults: OF_MEMBERS,
    share: 0.3,
    network: "any",
    leveldb: 0.3,
    members: 1,
  },
  stragglers: {
    what: "competing membership changes, and followers that get a snapshot during a membership entry's replay",
    faults: ["cut", "transfer leader"],
    share: 0.5,
    network: "good",
    leveldb: 0.3,
    everyMs: [2_000, 10_000],
    members: 1,
    rivals: true,
    targeted: { straggler: 1 },
    compacting: true,
  },
  "lost-quorum": {
    what: "a majority is lost for good during transactions and moves, and an interrupted recovery brings the cluster back",
    faults: [],
    share: 0,
    network: "any",
    leveldb: 0.3,
  },
  "old-copy": scripted(
    "a node is restored from a volume snapshot of its last run, with or without a node that knows better",
  ),
  "peer-secret": scripted(
    "a stranger with the cluster file tries to join a cluster with a password, or poses as a member",
  ),
  mismatch: scripted("replicas compute wrong values, and their comparison must find and repair that", 0.3),
  "beyond-budget": {
    what: "corruption of any number of disks; safety is checked, but availability is not",
    faults: [...CORRUPTION_FAULTS, "crash", "crash all", "isolate", "shutdown"],
    share: 0.7,
    network: "good",
    leveldb: 0.5,
    // Faults are spaced out so that clients can write data that could be lost.
    everyMs: [200, 2_500],
    beyondBudget: true,
  },
  "wrong-clocks": scripted(
    "a minority or a majority of the clocks is a day off, also at a start, and clients check when their keys expire",
    0.3,
  ),
  "full-disks": {
    what: "all disks are nearly full at times, with crashes, retries and requests over several shards",
    faults: ["crash", "cut", "transfer leader"],
    share: 0.7,
    network: "any",
    leveldb: 0.5,
    targeted: { "all disks nearly full": 1, "answers lost": 0.7, "restart to lead": 0.7 },
    retryingClients: { share: 0.7, count: 1 },
    transactions: 0.6,
  },
  "throwing-requests": scripted(
    "planted mistakes make reads, argument checks and requests on the coordinator throw, while nodes crash",
  ),
  "failed-commands": scripted(
    "a command throws or kills its process on some or all replicas, and the operator retries or skips it",
    0.3,
  ),
  refusals: {
    what: "leaders that step down while they refuse a write in a client's session",
    // A crash, or a client that hangs up after a timeout, would hide a missing reply.
    faults: ["slow link", "transfer leader"],
    share: 0.5,
    network: "good",
    leveldb: 0,
    targeted: { "deposed while refusing": 1 },
    transactions: 1,
  },
  archive: ARCHIVE,
  "archive-upgrade": {
    what: "a continuous backup during an upgrade from the last release, and restores to times before and after it",
    faults: ["disk slow", "crash", "cut", "slow link", "transfer leader"],
    share: 0.5,
    network: "any",
    leveldb: 0.1,
    everyMs: [1_000, 6_000],
    moves: 0.6,
    archive: 1,
    upgrades: true,
  },
  eviction: {
    what: "a cache above its ceiling under all fault kinds, with moves of slots, changing settings and a continuous backup",
    faults: FAULT_KINDS,
    share: 0.4,
    network: "any",
    leveldb: 0.2,
    everyMs: [500, 4_000],
    targeted: { "at a batch's step": 0.4, "at a move's step": 0.3, "deposed unawares": 0.6, "restart to lead": 0.5 },
    moves: 0.6,
    eviction: 1,
  },
  machines: scripted(
    "nodes share machines, which crash, are cut off, are lost, are replaced or have a wrong clock as a whole",
    0.2,
  ),
  "faulty-disks": scripted(
    "one kind of disk operation hangs or is slow, on one node or all, and clients check how soon they are served",
    0.3,
  ),
  "leader-return": scripted("a node restarts under load, and must take its leaderships back one at a time"),
  growth: scripted(
    "many replicas move at once, to new nodes and then into copysets, while machines crash or are cut off",
    0.2,
  ),
  "replica-count": scripted("the number of replicas rises and falls, while machines crash or are cut off", 0.2),
  "broken-links": scripted(
    "some links stay broken, and every node that reaches a quorum within one relay must serve meanwhile",
  ),
  "cut-off": scripted("a node loses its peers but not its clients, or only seems to"),
  convoys: scripted("cross-shard transactions lock a busy key, and the coordinator must fall idle after them"),
  "subscriber-counts": scripted(
    "scripts count subscribers who come and go, while a node is late or the coordinator fails",
  ),
  "cluster-sums": scripted("a cluster client adds up KEYS and DBSIZE of its masters, while leaders and slots move"),
  "map-edits": scripted(
    "the reply to a change of users or settings is lost, and another operator takes the change back",
  ),
  preset: scripted("a cluster is created with a preset, and a node joins it, restarts and is cut off"),
  "poor-links": scripted(
    "links flap, lose packets or are slow, and only a node that is worse off than the others must stop leading",
  ),
  "sparse-links": scripted(
    "so many links among five nodes stay broken that no node reaches all others, and connected quorums must serve",
  ),
  "script-churn": scripted("a client loads new scripts without end, and nodes restart"),
  "lagging-replica": scripted("a replica must become current with at most one copy, while clients write"),
  "slow-applying": scripted("a replica applies more slowly than clients write, and another node fails"),
  resends: scripted("clients offer more than the links carry, which must cause neither a resend nor an error"),
  "idle-workers": scripted("blocking pops probe their keys while elements arrive, move and expire"),
  standby: {
    ...ARCHIVE,
    what: "a standby follows a continuous backup under all fault kinds, with moves of slots, and sometimes loses its mirror",
    standby: 1,
  },
  "standby-expiry": scripted(
    "keys and hash fields expire on a standby and are renewed, while nodes fail and slots move",
  ),
  fence: scripted("the write fence is set and lifted while clients write, nodes fail and slots move"),
  pubsub: {
    what: "publishers of all kinds, keyspace events, and subscribers on each node of a drawn cluster, under all fault kinds",
    drawsCluster: true,
    faults: FAULT_KINDS,
    share: [0.12, 0.3],
    network: "any",
    leveldb: 0.1,
    everyMs: [300, 3_000],
    members: 0.15,
    targeted: { "at a batch's step": 0.4, "deposed unawares": 0.4, "restart to lead": 0.4, "answers lost": 0.3 },
    transactions: 1,
    moves: 0.2,
    pubsub: 1,
  },
  proxy: {
    what: "clients of proxies time out and send their writes again, while nodes hang and connections die",
    faults: ["crash", "pause", "isolate", "transfer leader"],
    share: 0.5,
    network: "good",
    leveldb: 0,
    everyMs: [2_000, 10_000],
    moves: 0.2,
    proxies: 1,
  },
  lanes: scripted("clients of a proxy keep their own rights, database and order on shared connections"),
  copies: scripted("copies of nodes start at other addresses, beside their originals"),
};

/** Returns each profile in turn, from seed 1 on. */
export function profileInTurn(seed: bigint): string {
  const names = Object.keys(PROFILES);
  const count = BigInt(names.length);
  return names[Number((seed + count - 1n) % count)] as string;
}

/**
 * Returns the profile of a seed in a series. It depends only on the seed, so a part of a series repeats the same runs.
 * In each block of seeds, `everything` alternates with each of the others. The blocks are rotated at random, because a
 * driver selects its situation by a remainder of the seed, and must get all remainders.
 */
export function profileOf(seed: bigint): string {
  const block = Object.keys(PROFILES).flatMap((name) => (name === EVERYTHING ? [] : [EVERYTHING, name]));
  const length = BigInt(block.length);
  const rotation = new Random(seed / length).below(block.length);
  return block[Number((seed + BigInt(rotation)) % length)] as string;
}
