import { type LargeRequestLimits, PAGING, type Paging } from "sherd/core/base";
import {
  ADMISSION_LIMITS,
  type AdmissionLimits,
  LARGE_REPLY_LIMITS,
  type LargeReplyLimits,
  ROW_WORK_BYTES,
} from "sherd/core/execution/admission";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  REPLY_ROOM_LIMITS,
  type ReplyRoomLimits,
} from "sherd/core/execution/state-machine";
import type { TrafficLimits } from "sherd/core/replication/leadership";
import { MOVE_LIMITS, type MoveLimits } from "sherd/core/replication/replica";
import { FAULT_FREE_REPLY_MS_MAX } from "./checkers/index.ts";
import type { EngineKind } from "./engine/index.ts";
import type { FaultPlan } from "./faults/index.ts";
import type { NetworkOptions } from "./network/index.ts";
import type { Sizes } from "./node/index.ts";
import { drawFaults, drawNetwork } from "./profile-faults.ts";
import type { ProfileKind } from "./profile-kind.ts";
import { PROFILES, WITH_MEMBERS } from "./profiles.ts";
import { forSearch } from "./search/limits.ts";
import type { Random } from "./world/index.ts";

/**
 * The parameters of one run, drawn from its seed. Some runs have a few fault kinds at high rates, some an unreliable
 * network, some a slow one. Diverse runs find more bugs than runs that all have a little of everything (swarm testing).
 */
export interface Profile {
  readonly network: NetworkOptions;
  readonly faults: FaultPlan;
  /** No faults are injected, and no limit makes a node evict a session that is in use. */
  readonly isFaultFree: boolean;
  /** Nodes join, leave and fail permanently. */
  readonly members: boolean;
  /** Several operators change the membership concurrently. */
  readonly rivals: boolean;
  readonly corruptsMember: ProfileKind["corruptsMember"];
  /** The minimum duration of the workload and the faults, regardless of the number of commands sent. */
  readonly faultsMsMin: number;
  readonly sizes: Sizes;
  /** The minimum and maximum latency of a disk write. */
  readonly diskWriteMs: readonly [number, number];
  /** The minimum and maximum latency of a disk read. Reads are fast by default. */
  readonly diskReadMs?: readonly [number, number];
  readonly engine: EngineKind;
  /** The minimum and maximum latency of an engine request. */
  readonly engineMs: readonly [number, number];
  readonly clients: number;
  /** The number of clients that retry their writes. */
  readonly retryingClients: number;
  /** The run has the workloads over several shards. */
  readonly transactions: boolean;
  /** The cluster starts with the last release, and the clients keep working until the upgrade has taken effect. */
  readonly upgrades: boolean;
  /** An operator moves slots. */
  readonly moves: boolean;
  /** An operator switches read leases on and off. */
  readonly leases: boolean;
  /** Clients of the RESP port use proxies. */
  readonly proxies: boolean;
  /** The workloads of the run. A standby needs the archive, and eviction excludes the others. */
  readonly commands: boolean;
  readonly archive: boolean;
  readonly standby: boolean;
  readonly eviction: boolean;
  readonly pubsub: "alone" | "beside" | undefined;
  readonly search: "alone" | "beside" | undefined;
  /** See `ProfileKind`. */
  readonly drawsCluster: boolean;
  readonly hasLastingFault: boolean;
  readonly hotKeys: number;
  readonly wideKeys: number;
  readonly longValueBytes: number;
  readonly longValueProbability: number;
}

const KIB = 1024;
const TINY_CACHE_BYTES: number = 4 * KIB;
const SLOW_ENGINE_MS = [0.1, 120] as const;
/**
 * A node receives its snapshots one at a time, and each chunk needs the engine. With smaller chunks, a slow engine could
 * not transfer all shards in the time that a cluster has to recover.
 */
const SLOW_ENGINE_STORE = { snapshotChunkBytes: 16 * KIB } as const;
/** Enough time for a membership change, for a node to fall behind the truncated log, and for that node to return. */
const COMPACTING_MS = 18_000;

/** The prepare of a cross-shard batch may exceed the simulator's small WAL frames, so it must travel in parts. */
const FITS_FRAMES: LargeRequestLimits = { wholeBytesMax: 16 * KIB, partBytes: 4 * KIB, extraMs: 1_000 };

/** With these limits, leaders move whenever one node happens to have most of the requests. */
const EAGER_LEADERS: TrafficLimits = {
  windowMs: 200,
  attractingRequests: 3,
  attractingShare: 0.55,
  attractingWindows: 1,
  keepingRequests: 2,
  keepingShare: 0.4,
  keepingWindows: 3,
  attractingCrossShardRequests: 3,
};

/** The key index is allocated in chunks of 256 KiB. With the limit of one chunk, it gains and loses entries all the time. */
function drawKeyIndexLimits(random: Random): Partial<Profile["sizes"]["store"]> {
  if (random.chance(0.6)) return {};
  return {
    keyIndexBytesMax: random.pick([0, 256, 512]) * KIB,
    keyIndexShrinkAboveBytes: random.pick([256, 4_096]) * KIB,
    keyFilterBytesMax: random.pick([2, 1_024]) * KIB,
  };
}

/** Draws the parameters of a run. `name` is a key of `PROFILES`, whose settings `changes` replace. */
export function drawProfile(random: Random, name = "default", changes: Partial<ProfileKind> = {}): Profile {
  const named = PROFILES[name];
  if (named === undefined) {
    throw new RangeError(`There is no profile "${name}", but there are ${Object.keys(PROFILES).join(", ")}.`);
  }
  const kind = { ...named, ...changes };
  const drawn = drawLimits(random, kind, drawParameters(random, kind));
  const profile = drawn.search === undefined ? drawn : forSearch(random.stream("index limits"), drawn);
  return profile.archive || profile.eviction ? forArchive(random, profile) : profile;
}

function drawWorkloads(
  random: Random,
  kind: ProfileKind,
): Pick<Profile, "commands" | "archive" | "standby" | "eviction" | "pubsub" | "search"> {
  const searches = random.stream("search");
  if (searches.chance(kind.search?.alone ?? 0))
    return { commands: false, archive: false, standby: false, eviction: false, pubsub: undefined, search: "alone" };
  const search = searches.chance(kind.search?.beside ?? 0) ? "beside" : undefined;
  const eviction = random.chance(kind.eviction ?? 0);
  const archive = random.chance(kind.archive ?? 0) && !eviction;
  const standby = random.chance(kind.standby ?? 0) && archive;
  const hasPubsub = random.stream("pubsub").chance(kind.pubsub ?? 0);
  const pubsub = kind.pubsub === 1 ? "alone" : hasPubsub ? "beside" : undefined;
  const commands = !eviction && kind.archive !== 1 && kind.proxies !== 1 && pubsub !== "alone";
  return { commands, archive, standby, eviction, pubsub, search };
}

/**
 * An archiver must complete many rounds in a short run, so disks and links are fast except during their faults, and nodes
 * return soon. The state machines keep the production limits, which a replay assumes.
 */
function forArchive(random: Random, profile: Profile): Profile {
  const {
    sessions: _sessions,
    clientSessions: _clientSessions,
    replyRoom: _replyRoom,
    escalatedPipelinesMax: _pipelines,
    command: _command,
    paging: _paging,
    replies: _replies,
    ...sizes
  } = profile.sizes;
  return {
    ...profile,
    sizes: { ...sizes, evictionSampleKeys: random.stream("eviction sample").pick([4, 12, 100]) },
    network: { ...profile.network, latencyMs: [0.05, 4], lossProbability: 0 },
    faults: { ...profile.faults, longAwayProbability: 0.05 },
    diskWriteMs: [0.1, 2],
    engineMs: [0.02, 1.5],
  };
}

/** As with the tiny limits, every message goes through the backlog of deliveries. An iteration serves one subscriber. */
const SLICED_DELIVERIES: AdmissionLimits = {
  ...ADMISSION_LIMITS,
  iterationMs: 0,
  freeReadBytes: ROW_WORK_BYTES,
  sliceBytes: 16 * ROW_WORK_BYTES,
};

function drawParameters(random: Random, kind: ProfileKind): Profile & { readonly compacting: boolean } {
  // Long downtimes together with early log truncation force nodes to catch up by snapshot.
  const compacting = random.chance(0.3) || kind.compacting === true;
  const members = random.stream("members").chance(kind.members ?? 0);
  const faults = members ? kind.faults.filter((fault) => WITH_MEMBERS.includes(fault)) : kind.faults;
  const { share = 0, count = 0 } = kind.retryingClients ?? {};
  const retryingClients = random.stream("repeaters").chance(share) ? count : 0;
  const transactions = random.stream("transactions").chance(kind.transactions ?? 1 / 3);
  const limits = random.stream("limits");
  const parts = random.stream("parts");
  const hasParts = parts.chance(kind.parts ?? 0);
  const isFaultFree = kind.faults.length === 0;
  const leases = random.stream("leases").chance(kind.leases ?? 0);
  return {
    ...drawWorkloads(random.stream("workloads"), kind),
    drawsCluster: kind.drawsCluster === true,
    hasLastingFault: kind.hasLastingFault === true,
    compacting,
    network: drawNetwork(random, kind.network),
    faults: { ...drawFaults(random, { ...kind, faults }, compacting), hasGoodClocks: leases },
    isFaultFree,
    members,
    rivals: kind.rivals === true,
    corruptsMember: kind.corruptsMember,
    faultsMsMin: kind.faultsMsMin ?? (kind.compacting === true ? COMPACTING_MS : 0),
    sizes: {
      ...drawSizes(random, compacting),
      ...(limits.chance(kind.tinyLimits ?? 0.4)
        ? drawTinyLimits(limits, isFaultFree)
        : { paging: drawPaging(random.stream("paging")) }),
      ...(kind.pubsub === 1 && random.stream("deliveries").chance(0.6) && { admission: SLICED_DELIVERIES }),
      ...(hasParts && { largeRequests: drawLargeRequests(parts) }),
      ...(retryingClients > 0 && { clientSessions: drawSessionLimits(random.stream("sessions")) }),
      ...(retryingClients > 0 && drawReplyRoom(random.stream("reply room"))),
    },
    diskWriteMs: random.chance(0.3) ? [2, 30] : [0.1, 1],
    engine: random.stream("engine").chance(kind.leveldb) ? "leveldb" : "memory",
    engineMs: random.chance(0.3) ? SLOW_ENGINE_MS : [0.02, 1.5],
    // A profile for the workloads over several shards leaves most of its steps to them.
    clients: kind.clients ?? 3 + random.below(kind.transactions === 1 || kind.moves === 1 ? 1 : 8),
    retryingClients,
    transactions,
    moves: random.stream("moves").chance(kind.moves ?? 0),
    upgrades: kind.upgrades === true,
    leases,
    proxies: random.stream("proxies").chance(kind.proxies ?? 0),
    hotKeys: 1 + random.below(6),
    wideKeys: 50 + random.below(300),
    // All writes that the clients can have in flight together must fit into the smallest WAL frame.
    longValueBytes: 2 * KIB,
    longValueProbability: compacting ? 0.7 : random.pick([0.05, 0.4]),
  };
}

function drawLimits(
  random: Random,
  kind: ProfileKind,
  { compacting, ...profile }: ReturnType<typeof drawParameters>,
): Profile {
  const { isFaultFree } = profile;
  // The tiny WAL would drop its entries before an archiver has read them.
  const isTight = random.stream("tight").chance(kind.tight ?? 0) && !profile.archive && !profile.eviction;
  const drawn = keepOutside(random.stream("kept"), isTight ? tighten(random, profile) : profile);
  return {
    ...drawn,
    ...(isFaultFree && promptLatencies(drawn)),
    sizes: {
      largeRequests: FITS_FRAMES,
      ...drawn.sizes,
      store: {
        ...drawKeyIndexLimits(random.stream("key index")),
        ...drawn.sizes.store,
        ...(compacting && drawn.engineMs === SLOW_ENGINE_MS && SLOW_ENGINE_STORE),
        throttlesWrites: !random.stream("backpressure").chance(kind.withoutBackpressure ?? 0),
        ...kind.store,
      },
      replies: drawReplyLimits(random.stream("large replies"), isFaultFree),
      moves: drawMoveLimits(random.stream("move limits")),
      ...(random.stream("eager leaders").chance(kind.eagerLeaders ?? 0) && { traffic: EAGER_LEADERS }),
      skipsFetchesEagerly: random.stream("eager batches").chance(0.5),
      emptyShardMs: random.stream("empty shards").pick([300, 3_000, undefined]),
    },
  };
}

/**
 * Shortens the latencies of a run without faults. An escalated write may wait for five batches, because a batch can be cut
 * or aborted, and each has four log entries. That makes some 40 disk writes in a row, and with a tiny cache as many reads
 * of the engine. At their slowest, they must leave half of the time that such a run allows for a reply.
 */
function promptLatencies({ diskWriteMs, engineMs, sizes }: Profile): Pick<Profile, "diskWriteMs" | "engineMs"> {
  const capped = ([fastestMs, slowestMs]: readonly [number, number]): readonly [number, number] => [
    fastestMs,
    Math.min(slowestMs, FAULT_FREE_REPLY_MS_MAX / 2 / 80),
  ];
  const isCacheTiny = sizes.store.cacheBytesMax === TINY_CACHE_BYTES;
  return { diskWriteMs: capped(diskWriteMs), engineMs: isCacheTiny ? capped(engineMs) : engineMs };
}

/** A chunk must fit into the smallest WAL frame. In most runs, a move of a few keys has many chunks and pauses. */
function drawMoveLimits(random: Random): MoveLimits {
  if (random.chance(0.25)) return { ...MOVE_LIMITS, chunkBytes: 8 * KIB };
  return {
    rangeBytes: random.stream("range").pick([2, 20, 1_000]) * KIB,
    firstIndexedRangeKeys: 4,
    gcItemsMax: random.stream("garbage").pick([1, 1_000, 1_000]),
    chunkBytes: random.pick([1, 8]) * KIB,
    chunkRowsMin: random.pick([1, 4]),
    chunkRowsMax: random.pick([4, 32]),
    scanStepRows: random.pick([2, 50]),
    handoverBacklog: random.pick([0, 8]),
    interleavingBacklog: random.pick([2, 1_000]),
    pausingBacklog: random.pick([4, 1_000]),
    pauseMsMin: random.pick([2, 100]),
  };
}

/** In half of the runs, a reply with a long value is large, and is sent and stored in pieces. */
function drawReplyLimits(random: Random, isFaultFree: boolean): LargeReplyLimits {
  if (random.chance(0.5)) return LARGE_REPLY_LIMITS;
  return {
    ...LARGE_REPLY_LIMITS,
    // No error may be large.
    largeBytes: random.pick([400, 1_000]),
    pieceBytes: random.pick([200, 700]),
    keptBytesMax: random.pick([3, 100]) * KIB,
    keptMs: random.pick([2_000, 300_000]),
    // With the lower limit, concurrent MGETs over several shards are refused, which a run without faults forbids.
    memoryBytesMax: (isFaultFree ? 100 : random.pick([1, 100])) * KIB,
  };
}

/** In half of the runs, small entries also take the zero-copy path through the Raft core and the WAL. */
function keepOutside(random: Random, profile: Profile): Profile {
  const bytesMin = random.pick([undefined, undefined, 1, 200]);
  if (bytesMin === undefined) return profile;
  const { log, raft } = profile.sizes;
  const sizes = {
    ...profile.sizes,
    log: { ...log, zeroCopyBytesMin: bytesMin },
    raft: { ...raft, externalPayloadBytesMin: bytesMin },
  };
  return { ...profile, sizes };
}

/**
 * Draws sizes at which the clients' values are stored in pages. Reading one then needs more rows than the tiny limits
 * allow.
 */
const drawPaging = (random: Random): Paging => ({
  rowBytesMax: random.pick([128, 512, 1_024]),
  editedRowBytesMax: random.pick([8, 64]),
  stepElements: 2,
  stringPageBytes: random.pick([64, 256]),
});

/** Makes long values and most transactions large. */
const drawLargeRequests = (random: Random): LargeRequestLimits => ({
  wholeBytesMax: random.pick([30, 60, 200]),
  partBytes: random.pick([24, 128, 512]),
  extraMs: 1_000,
});

/** Draws the limits of client sessions. Half of the runs use the production limits, so no session expires early. */
function drawSessionLimits(random: Random): ClientSessionLimits {
  if (random.chance(0.5)) return CLIENT_SESSION_LIMITS;
  return {
    ...CLIENT_SESSION_LIMITS,
    sessionsMax: 4 + random.below(60),
    idleMs: random.between(300, 10_000),
    window: 2 + random.below(20),
  };
}

/** In half of the runs, a few replies fill the room for those of clients' sessions. */
function drawReplyRoom(random: Random): { replyRoom?: ReplyRoomLimits } {
  if (random.chance(0.5)) return {};
  const [clientBytes, abandonedMs] = [random.pick([100, 1_000]), random.between(300, 3_000)];
  return { replyRoom: { ...REPLY_ROOM_LIMITS, clientBytes, smallBytes: 100, abandonedMs } };
}

/** Draws limits that a few rows or seconds reach, where production needs hundreds of rows or hours. */
function drawTinyLimits(
  random: Random,
  isFaultFree: boolean,
): Pick<
  Sizes,
  | "sessions"
  | "escalatedPipelinesMax"
  | "command"
  | "memoryShares"
  | "paging"
  | "clockCheckBytes"
  | "snapshotReadRowsMax"
  | "admission"
> {
  return {
    sessions: {
      // An evicted session may still be in use, which is not acceptable in a run without faults.
      sessionsMax: isFaultFree ? 100 : 2 + random.below(4),
      // A node uses a session for half of this time. As in production, a request must not outlast the other half.
      idleMs: random.between(isFaultFree ? 2 * FAULT_FREE_REPLY_MS_MAX : 300, 5_000),
      repliesMax: 2 + random.below(20),
    },
    // A shard then forgets a pipeline whose writes are still in flight, and these fail with TRYAGAIN.
    escalatedPipelinesMax: isFaultFree ? undefined : 1,
    // The reads run one after another on a possibly slow engine while the shard's writes wait.
    snapshotReadRowsMax: (isFaultFree ? 10 : 1) * (3 + random.below(20)),
    // Admission control queues every read of two or more rows, and every write that inspects a value.
    admission: {
      // With 0, a time slice may end after any command, even within a transaction.
      applyMs: random.stream("apply").chance(0.5) ? 0 : 20,
      // The simulated clock stands still while commands run, so only waiting for rows and flushes lowers a budget.
      backlogMs: random.stream("budgets").pick([0.1, 5, 50]),
      budgetWritesMin: 8,
      iterationMs: random.pick([0, 10]),
      freeReadBytes: ROW_WORK_BYTES,
      // One command per time slice. Each slice may be followed by a pause, so runs without faults, which must reply
      // quickly, use larger slices.
      sliceBytes: (isFaultFree ? 16 : 1) * ROW_WORK_BYTES,
      longBytes: random.pick([1, 8]) * ROW_WORK_BYTES,
      expensiveWriteBytes: 1,
      // One write per node at a time. An escalated write keeps its turn for a whole batch, so with some twenty clients
      // this queue alone would outlast the time that a run without faults allows for a reply.
      writesBytesMax: isFaultFree ? 1_000 * KIB : 100,
      memtableBytesMax: isFaultFree ? 1_000 * KIB : KIB,
      cooldownMsMax: 100,
    },
    // These limits still admit the commands that the models check.
    command: { rowsMax: 16, valuesBytesMax: 32 * KIB, workBytesMax: 40 * KIB },
    memoryShares: [48, 56],
    paging: { ...PAGING, editedRowBytesMax: 8, stepElements: 1 },
    clockCheckBytes: random.below(2) * 20 * KIB,
  };
}

/** Makes all limits so small that the node hits them constantly, and makes its disk too slow for the load. */
function tighten(random: Random, profile: Profile): Profile {
  return {
    ...profile,
    sizes: {
      log: {
        directory: "log",
        segmentBytes: 60 * KIB,
        frameBytesMax: 56 * KIB,
        retainedBytesMax: 60 * KIB,
        pinnedBytesMax: 60 * KIB,
        rewriteBytesMax: 10 * KIB,
      },
      store: {
        cacheBytesMax: KIB,
        memtableBytesMax: 8 * KIB,
        flushBytes: 2 * KIB,
        flushAgeMs: 200,
        fetchedBytesMax: KIB,
        engineReadBytes: KIB / 8,
        smallValueBytesMax: 0,
        keyIndexBytesMax: 0,
        blockWords: 1_024,
        snapshotChunkBytes: KIB,
      },
      raft: {
        messageBytesMax: 512,
        inflightMessagesMax: 2,
        uncommittedBytesMax: KIB,
        committedBytesMax: 4 * KIB,
        nodeBytesMax: 64 * KIB,
      },
      ...drawTinyLimits(random, false),
    },
    diskReadMs: random.chance(0.5) ? [5, 80] : [0.1, 1],
    engineMs: [1, 60],
    clients: 6 + random.below(6),
    longValueBytes: 256,
    longValueProbability: 0.7,
  };
}

function drawSizes(random: Random, compacting: boolean): Sizes {
  const small = compacting || random.chance(0.5);
  return {
    log: {
      directory: "log",
      segmentBytes: small ? 64 * KIB : 512 * KIB,
      frameBytesMax: small ? 56 * KIB : 256 * KIB,
      retainedBytesMax: small ? 64 * KIB : 2048 * KIB,
      rewriteBytesMax: small ? 24 * KIB : 128 * KIB,
      // With 0, the WAL counts as idle in every tick that finds no write in flight.
      quietMs: random.stream("quiet log").pick([0, 300, 30_000]),
    },
    store: {
      cacheBytesMax: random.chance(0.5) ? TINY_CACHE_BYTES : 1024 * KIB,
      snapshotChunkBytes: 2 * KIB,
      // A run ends before the production value would trigger a flush.
      flushAgeMs: random.stream("flushes").pick([300, 1_000, 5_000]),
    },
  };
}
