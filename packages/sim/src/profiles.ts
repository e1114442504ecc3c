import {
  ADDRESS_FAULTS,
  CLOCK_FAULTS,
  DISK_FAULTS,
  FAULT_KINDS,
  NETWORK_FAULTS,
  PROCESS_FAULTS,
} from "./faults/index.ts";

/** What runs of one profile have in common; `drawProfile` makes each of its seeds a run of its own. */
export interface ProfileKind {
  /** In a few words. */
  readonly what: string;
  /** Kinds that may come, and the probability that a kind does in a run. */
  readonly faults: readonly string[];
  readonly share: number;
  /** Share of the runs that have the engine of real nodes: it costs more than the one in memory. */
  readonly leveldb: number;
  /** Messages lost, late, or twice, and slow links for a whole run: never, in some runs, in most. */
  readonly network: "good" | "any" | "bad";
  /** Shortest and longest time between two faults; not given: drawn. */
  readonly everyMs?: readonly [number, number];
  /** The share of the runs in which nodes come, go, and die for good. These runs have only the faults of `WITH_MEMBERS`. */
  readonly members?: number;
  /** In these runs several operators change the membership at the same time. */
  readonly rivals?: true;
  /** Kinds of aimed faults, and the probability that a kind comes in a run. */
  readonly aimed?: Readonly<Record<string, number>>;
  /** Clients write so much and for so long that a node which is away for some seconds needs a snapshot. */
  readonly compacting?: true;
  /** Every limit of a node is tiny. */
  readonly tight?: true;
  /** Disks of majorities become unsound, too. */
  readonly beyondBudget?: true;
  /** Clients that send a write again until they know what became of it: the share of the runs that have them, and how many. */
  readonly repeaters?: { readonly share: number; readonly count: number };
}

const DAMAGE = ["bit flips in the log", "bit flips in rows", "write misdirected"];
const OF_MEMBERS = [...PROCESS_FAULTS, ...NETWORK_FAULTS, "transfer leader", "shutdown"];
/** The budget of unsound disks knows the first members only, and nodes that join are told the first addresses. */
export const WITH_MEMBERS: readonly string[] = [...OF_MEMBERS, ...CLOCK_FAULTS, "disk hangs", "disk slow"];

export const PROFILES: Readonly<Record<string, ProfileKind>> = {
  default: {
    what: "every kind of fault in about half of the runs; retries, restarted leaders, competing changes of members",
    faults: FAULT_KINDS,
    share: 0.5,
    network: "any",
    leveldb: 0.5,
    members: 0.3,
    rivals: true,
    aimed: { "answers lost": 0.7, "restart to lead": 0.7 },
    repeaters: { share: 0.7, count: 1 },
  },
  calm: { what: "no faults", faults: [], share: 0, network: "good", leveldb: 0.5 },
  swarm: { what: "a few kinds, each at its own rate", faults: FAULT_KINDS, share: 0.12, network: "any", leveldb: 0.5 },
  network: { what: "partitions and bad links", faults: NETWORK_FAULTS, share: 0.7, network: "bad", leveldb: 0.5 },
  disk: {
    what: "disks that are slow, full, fail or damage, with crashes",
    faults: [...DISK_FAULTS, ...PROCESS_FAULTS],
    share: 0.7,
    network: "good",
    leveldb: 0.5,
  },
  clocks: {
    what: "clocks that drift and jump, pauses, isolated nodes",
    faults: [...CLOCK_FAULTS, "pause", "isolate", "transfer leader"],
    share: 0.8,
    network: "any",
    leveldb: 0.5,
  },
  crashes: {
    what: "ends of processes and of power, pauses",
    faults: PROCESS_FAULTS,
    share: 0.8,
    network: "any",
    leveldb: 0.5,
  },
  addresses: {
    what: "nodes that come back elsewhere or with an empty disk, with partitions",
    faults: [...ADDRESS_FAULTS, "crash", "isolate", "one way", "cut"],
    share: 0.7,
    network: "any",
    leveldb: 0.5,
  },
  tight: {
    what: "tiny limits of log, store and core, slow disks, with ends of processes and bad links",
    faults: [...PROCESS_FAULTS, ...NETWORK_FAULTS, "disk hangs", "disk slow", "transfer leader"],
    share: 0.4,
    network: "any",
    leveldb: 0.5,
    tight: true,
  },
  repeats: {
    what: "clients with sessions of their own, with ends of processes and bad links",
    faults: [...PROCESS_FAULTS, ...NETWORK_FAULTS, "transfer leader"],
    share: 0.6,
    network: "any",
    leveldb: 0.5,
    repeaters: { share: 1, count: 3 },
  },
  members: {
    what: "nodes come, go, die for good and lose rows, with ends of processes and bad links",
    faults: OF_MEMBERS,
    share: 0.3,
    network: "any",
    leveldb: 0.3,
    members: 1,
  },
  stragglers: {
    what: "competing changes of members, and followers that get a snapshot while they replay a membership entry",
    faults: ["cut", "transfer leader"],
    share: 0.5,
    network: "good",
    leveldb: 0.3,
    everyMs: [2_000, 10_000],
    members: 1,
    rivals: true,
    aimed: { straggler: 1 },
    compacting: true,
  },
  "beyond-budget": {
    what: "damage to any number of disks: all that is promised is that nothing wrong is served",
    faults: [...DAMAGE, "crash", "crash all", "isolate", "shutdown"],
    share: 0.7,
    network: "good",
    leveldb: 0.5,
    // There must be something to lose.
    everyMs: [200, 2_500],
    beyondBudget: true,
  },
};
