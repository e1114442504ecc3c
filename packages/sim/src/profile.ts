import { ROW_WORK_BYTES } from "sherd/core/gate";
import { CLIENT_SESSION_LIMITS, type ClientSessionLimits } from "sherd/core/machine";
import type { EngineKind } from "./engine/index.ts";
import type { FaultPlan } from "./faults/index.ts";
import type { NetworkOptions } from "./network/index.ts";
import type { Sizes } from "./node/index.ts";
import { PROFILES, type ProfileKind, WITH_MEMBERS } from "./profiles.ts";
import type { Random } from "./world/index.ts";

/**
 * What one run is like, drawn from its seed: some runs know few kinds of faults and many of them, some have a bad
 * network, some a slow one. Runs that differ find more than runs that all do a little of everything.
 */
export interface Profile {
  readonly network: NetworkOptions;
  readonly faults: FaultPlan;
  /** Nothing goes wrong, and no limit makes a node forget what it is asked about. */
  readonly calm: boolean;
  /** Nodes come, go, and die for good. */
  readonly members: boolean;
  /** Several operators change the membership at the same time. */
  readonly rivals: boolean;
  /** Clients and faults go on for at least this long, however many commands got through. */
  readonly faultsMsMin: number;
  readonly sizes: Sizes;
  /** Shortest and longest time of one write to the disk. */
  readonly diskWriteMs: readonly [number, number];
  /** The same, of one read; not given: fast. */
  readonly diskReadMs?: readonly [number, number];
  readonly engine: EngineKind;
  /** The same, of a request to the engine. */
  readonly engineMs: readonly [number, number];
  readonly clients: number;
  /** Clients that repeat their writes. */
  readonly repeaters: number;
  readonly hotKeys: number;
  readonly wideKeys: number;
  readonly longValueBytes: number;
  readonly longValueProbability: number;
}

const KIB = 1024;
/** Between two aimed faults. */
const AIMED_EVERY_MS = [500, 3_000] as const;
/** Time for a change of members, for a node to fall behind the log, and for its return. */
const COMPACTING_MS = 18_000;

/** `name`: one of PROFILES. */
export function drawProfile(random: Random, name = "default"): Profile {
  const kind = PROFILES[name];
  if (kind === undefined) {
    throw new RangeError(`There is no profile "${name}", but there are ${Object.keys(PROFILES).join(", ")}.`);
  }
  // Nodes that are away for long, beside a log that soon drops what they lack: they come back by snapshot.
  const compacting = random.chance(0.3) || kind.compacting === true;
  const members = random.stream("members").chance(kind.members ?? 0);
  const faults = members ? kind.faults.filter((fault) => WITH_MEMBERS.includes(fault)) : kind.faults;
  const { share = 0, count = 0 } = kind.repeaters ?? {};
  const repeaters = random.stream("repeaters").chance(share) ? count : 0;
  const limits = random.stream("limits");
  const calm = kind.faults.length === 0;
  const profile: Profile = {
    network: drawNetwork(random, kind.network),
    faults: drawFaults(random, { ...kind, faults }, compacting),
    calm,
    members,
    rivals: kind.rivals === true,
    faultsMsMin: kind.compacting === true ? COMPACTING_MS : 0,
    sizes: {
      ...drawSizes(random, compacting),
      ...(limits.chance(0.4) && drawTinyLimits(limits, calm)),
      ...(repeaters > 0 && { clientSessions: drawSessionLimits(random.stream("sessions")) }),
    },
    diskWriteMs: random.chance(0.3) ? [2, 30] : [0.1, 1],
    engine: random.stream("engine").chance(kind.leveldb) ? "leveldb" : "memory",
    engineMs: random.chance(0.3) ? [0.1, 120] : [0.02, 1.5],
    clients: 3 + random.below(8),
    repeaters,
    hotKeys: 1 + random.below(6),
    wideKeys: 50 + random.below(300),
    // All that clients may have under way at once must fit into the smallest frame of the log.
    longValueBytes: 2 * KIB,
    longValueProbability: compacting ? 0.7 : random.pick([0.05, 0.4]),
  };
  return keepOutside(random.stream("kept"), kind.tight === true ? tighten(random, profile) : profile);
}

/** In half of the runs small entries, too, go the way of large ones, whose data the Raft core and the log's frames do not copy. */
function keepOutside(random: Random, profile: Profile): Profile {
  const bytesMin = random.pick([undefined, undefined, 1, 200]);
  if (bytesMin === undefined) return profile;
  const { log, raft } = profile.sizes;
  const sizes = {
    ...profile.sizes,
    log: { ...log, lentBytesMin: bytesMin },
    raft: { ...raft, keptBytesMin: bytesMin },
  };
  return { ...profile, sizes };
}

/** Of clients' own: in half of the runs none ends before its time. */
function drawSessionLimits(random: Random): ClientSessionLimits {
  if (random.chance(0.5)) return CLIENT_SESSION_LIMITS;
  return {
    ...CLIENT_SESSION_LIMITS,
    sessionsMax: 4 + random.below(60),
    idleMs: random.between(300, 10_000),
    window: 2 + random.below(20),
  };
}

/** What hundreds of rows and long hours would reach: in some runs it is a few rows and seconds. */
function drawTinyLimits(
  random: Random,
  calm: boolean,
): Pick<Sizes, "sessions" | "command" | "lookBytes" | "pageRowsMax" | "gate"> {
  return {
    sessions: {
      // One that makes room for another may be in use.
      sessionsMax: calm ? 100 : 2 + random.below(4),
      idleMs: random.between(300, 5_000),
      repliesMax: 2 + random.below(20),
    },
    // Pages are read one after the other, from an engine that may be slow, while the shard's writes wait.
    pageRowsMax: (calm ? 10 : 1) * (3 + random.below(20)),
    // A read of two rows or more waits for its turn, and so does a write that looks at a value.
    gate: {
      // Others may have their turn behind any command, also of a transaction.
      applyMs: random.stream("apply").chance(0.5) ? 0 : 20,
      passMs: random.pick([0, 10]),
      freeReadBytes: ROW_WORK_BYTES,
      // One command; each part may be followed by a rest, and without faults nobody waits for long.
      partBytes: (calm ? 16 : 1) * ROW_WORK_BYTES,
      longBytes: random.pick([1, 8]) * ROW_WORK_BYTES,
      costlyWriteBytes: 1,
      writesBytesMax: 100,
      memtableBytesMax: calm ? 1_000 * KIB : KIB,
      restMsMax: 100,
    },
    // Room for what is judged by models.
    command: { rowsMax: 16, valuesBytesMax: 24 * KIB, workBytesMax: 40 * KIB },
    lookBytes: random.below(2) * 20 * KIB,
  };
}

/** Every limit that a node is given is met all the time, and its disk is too slow for what is asked of it. */
function tighten(random: Random, profile: Profile): Profile {
  return {
    ...profile,
    sizes: {
      log: {
        directory: "log",
        segmentBytes: 60 * KIB,
        // Larger than what all clients together bring into one entry.
        frameBytesMax: 56 * KIB,
        retainedBytesMax: 60 * KIB,
        pinnedBytesMax: 60 * KIB,
        carryBytesMax: 10 * KIB,
      },
      store: {
        cacheBytesMax: KIB,
        memtableBytesMax: 8 * KIB,
        flushBytes: 2 * KIB,
        flushAgeMs: 200,
        fetchedBytesMax: KIB,
        engineReadBytes: KIB / 8,
        headValueBytesMax: 0,
        directoryBytesMax: 0,
        pageWords: 1_024,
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

function drawNetwork(random: Random, kind: ProfileKind["network"]): NetworkOptions {
  const chance = (probability: number): boolean => random.chance({ good: 0, any: probability, bad: 0.8 }[kind]);
  return {
    latencyMs: chance(0.2) ? [5, 40] : [0.05, 1 + random.below(4)],
    lossProbability: chance(0.3) ? random.between(0, 0.05) : 0,
    reorderProbability: chance(0.3) ? random.between(0, 0.2) : 0,
    duplicateProbability: chance(0.2) ? random.between(0, 0.05) : 0,
    lateProbability: random.chance(0.5) ? random.between(0, 1) : 0,
  };
}

/** Faults of all nodes at once end everything that others have begun. */
const RARE = { "crash all": 0.25, "readdress all": 0.25, "partition all": 0.25, "clock jumps far": 0.25 };

function drawFaults(
  random: Random,
  { faults, share, everyMs, beyondBudget, aimed = {} }: ProfileKind,
  compacting: boolean,
): FaultPlan {
  const weights: Record<string, number> = {};
  for (const kind of faults) {
    const rare = (RARE as Readonly<Record<string, number>>)[kind] ?? 1;
    // Each by its own random numbers, so that one more kind changes nothing about the others.
    const own = random.stream(kind);
    weights[kind] = own.chance(share) ? rare * own.between(0.2, 1) : 0;
  }
  if (compacting && faults.includes("crash")) weights["crash"] = 1;
  if (faults.length > 0 && Object.values(weights).every((weight) => weight === 0)) weights[random.pick(faults)] = 1;
  const fast = random.chance(0.5);
  const aimedWeights = Object.entries(aimed).map(([kind, probability]): [string, number] => [
    kind,
    random.stream(kind).chance(probability) ? 1 : 0,
  ]);
  return {
    weights,
    aimed: { weights: Object.fromEntries(aimedWeights), everyMs: AIMED_EVERY_MS },
    everyMs: everyMs ?? (fast ? [60, 800] : [200, 4_000]),
    awayMs: random.chance(0.5) ? [10, 300] : [10, 2_500],
    longAwayProbability: compacting ? 0.7 : random.pick([0, 0.2]),
    beyondBudget: beyondBudget === true,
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
      carryBytesMax: small ? 24 * KIB : 128 * KIB,
      // With 0 the log counts as quiet in any tick that finds no write in flight.
      quietMs: random.stream("quiet log").pick([0, 300, 30_000]),
    },
    store: {
      cacheBytesMax: random.chance(0.5) ? 4 * KIB : 1024 * KIB,
      snapshotChunkBytes: 2 * KIB,
      // A run is over before a flush is due by its age in production.
      flushAgeMs: random.stream("flushes").pick([300, 1_000, 5_000]),
    },
  };
}
