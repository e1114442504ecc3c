import {
  assert,
  ByteReader,
  ByteWriter,
  counterStart,
  type Index,
  index,
  LSNS_PER_ENTRY,
  type Lsn,
  lsnAt,
  type ReplicaId,
  replicaId,
  type Term,
  term,
} from "../../base/index.ts";
import { BOOTSTRAP, type ConfState } from "../../raft/index.ts";

/** The system row with the applied position. It is in the same write batch as the data that it describes. */
const ROW = "applied";
const FORMAT = 1;
/** The format for a partly applied entry: format 1, followed by how many of the entry's commands have been applied. */
const FORMAT_PARTLY_APPLIED = 2;

/** The system row with the version of the next entry's first command. It exists once versions are counted. */
const VERSION_ROW = "next-version";

export interface AppliedPosition {
  readonly index: Index;
  readonly term: Term;
}

function encodeIds(out: ByteWriter, ids: readonly ReplicaId[]): void {
  out.u16(ids.length);
  for (const id of ids) out.u64(id);
}

function decodeIds(input: ByteReader): ReplicaId[] {
  const ids: ReplicaId[] = [];
  for (let left = input.u16(); left > 0; left -= 1) ids.push(replicaId(input.u64()));
  return ids;
}

function encodeConfState(out: ByteWriter, state: ConfState): void {
  encodeIds(out, state.voters);
  encodeIds(out, state.learners);
  encodeIds(out, state.votersOutgoing);
  encodeIds(out, state.learnersNext);
  out.u8(state.autoLeave ? 1 : 0);
}

function decodeConfState(input: ByteReader): ConfState {
  return {
    voters: decodeIds(input),
    learners: decodeIds(input),
    votersOutgoing: decodeIds(input),
    learnersNext: decodeIds(input),
    autoLeave: input.u8() === 1,
  };
}

/**
 * The applied position of a state machine: index, term, progress within the next entry, log time and Raft
 * configuration. The configuration is stored here because entries that are replayed after a restart must change it
 * exactly once.
 */
export class AppliedState {
  index: Index;
  term: Term;
  /** How many commands of the next entry have been applied. */
  commandsApplied = 0;
  /** The highest time in any applied entry. It is the same on every replica, and only `LogTimeFeature` lowers it. */
  logTimeMs: number;
  /** How often log time has been lowered. `LogTimeFeature` stores it. */
  lowerings = 0;
  confState: ConfState;
  /** The version of the next entry's first command, or 0 while versions are LSNs. */
  #entryVersion: number;

  constructor(row: Uint8Array, versionRow?: Uint8Array) {
    this.#entryVersion = versionRow === undefined ? 0 : new ByteReader(versionRow).u64();
    const input = new ByteReader(row);
    const format = input.u8();
    if (format !== FORMAT && format !== FORMAT_PARTLY_APPLIED) throw new RangeError(`applied row of format ${format}`);
    this.index = index(input.u64());
    this.term = term(input.u64());
    this.logTimeMs = input.u64();
    this.confState = decodeConfState(input);
    if (format === FORMAT_PARTLY_APPLIED) this.commandsApplied = input.u16();
  }

  static read(system: (name: string) => Uint8Array | undefined): AppliedState {
    const row = system(ROW);
    if (row === undefined) throw new RangeError("the keyspace has no applied row");
    return new AppliedState(row, system(VERSION_ROW));
  }

  /** The LSN of the first command that has not been applied. */
  get lsn(): Lsn {
    return lsnAt(this.index + 1, this.commandsApplied);
  }

  /**
   * The version of the first command that has not been applied. A command gives its version to the rows that it writes,
   * and to a session that it opens. Versions rise along the log, and are the same on all replicas. They equal the LSNs
   * until `startCountingVersions` is called. From then on, each command and each end of an entry adds 1.
   */
  get nextVersion(): number {
    return (this.countsVersions ? this.#entryVersion : (this.index + 1) * LSNS_PER_ENTRY) + this.commandsApplied;
  }

  get countsVersions(): boolean {
    return this.#entryVersion !== 0;
  }

  /** Call this between two entries. Further calls have no effect. */
  startCountingVersions(): void {
    this.#entryVersion = this.nextVersion;
  }

  /** Records that one more command of the next entry has been applied. */
  commandDone(logTimeMs: number): void {
    this.commandsApplied += 1;
    this.logTimeMs = logTimeMs;
  }

  /** Records that one more entry has been applied completely. */
  advance(to: Index, inTerm: Term): void {
    assert(to === this.index + 1, "entries are applied in order, once each");
    assert(inTerm >= this.term, "terms of applied entries do not go back");
    if (this.countsVersions) this.#entryVersion += this.commandsApplied + 1;
    this.index = to;
    this.term = inTerm;
    this.commandsApplied = 0;
  }

  write(put: (name: string, bytes: Uint8Array) => void): void {
    put(ROW, encodeApplied(this.index, this.term, this.logTimeMs, this.confState, this.commandsApplied));
    if (this.countsVersions) put(VERSION_ROW, encodeVersion(this.#entryVersion));
  }
}

function encodeVersion(version: number): Uint8Array {
  const out = new ByteWriter(8);
  out.u64(version);
  return out.copy();
}

export function encodeApplied(
  at: Index,
  inTerm: Term,
  logTimeMs: number,
  confState: ConfState,
  commandsApplied = 0,
): Uint8Array {
  const out = new ByteWriter(64);
  out.u8(commandsApplied === 0 ? FORMAT : FORMAT_PARTLY_APPLIED);
  out.u64(at);
  out.u64(inTerm);
  out.u64(logTimeMs);
  encodeConfState(out, confState);
  if (commandsApplied > 0) out.u16(commandsApplied);
  return out.copy();
}

/** The system rows of a replica that bootstraps its group: the bootstrap position, and the first voters. */
export function initialSystemRows(voters: readonly ReplicaId[]): Map<string, Uint8Array> {
  const confState: ConfState = { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  const rows = new Map([[ROW, encodeApplied(BOOTSTRAP.index, BOOTSTRAP.term, 0, confState)]]);
  // An old shard of the simulator counts from the start. It stays above the indexes, which level 1 uses as versions.
  const version = counterStart("row version", 1_000, 2 ** 48);
  return version === 0 ? rows : rows.set(VERSION_ROW, encodeVersion(Math.max(version, 2 * BOOTSTRAP.index)));
}

/** The system rows of a replica that joins an existing group. It has no state and starts from a snapshot. */
export function joiningSystemRows(): Map<string, Uint8Array> {
  const confState: ConfState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  return new Map([[ROW, encodeApplied(index(0), term(0), 0, confState)]]);
}
