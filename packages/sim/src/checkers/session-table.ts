import { concatBytes, DATABASES, databaseOf, type GroupId, hasMultiSlotFlag, LEVEL_1, latin1 } from "sherd/core/base";
import { commandByOpcode } from "sherd/core/execution/commands";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  type DecodedCommand,
  decodeAssembledCommand,
  decodeCommandPart,
  decodeSessionNumber,
  EntryDecoder,
  LOCK_CODEC,
  LOWERING_CODEC,
  NO_PIPELINE,
  NO_SESSION,
  Opcode,
  PREPARE_CODEC,
  SESSION_LIMITS,
  type SessionHeader,
  type SessionLimits,
  type ShardChanges,
} from "sherd/core/execution/state-machine";
import { BOOTSTRAP, type Entry, EntryKind } from "sherd/core/raft";
import { entryIndexOf, LSNS_PER_ENTRY, type Lsn, lsnAt, type RowChange } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import { ClientSessionModel } from "./client-sessions.ts";
import { rowsOf, TwoPhaseModel } from "./two-phase.ts";
import { VersionModel } from "./versions.ts";

const RANDOM_BASE_MIN = 2 ** 32;

/** A minimal model of a node's session, without encoded replies, rows or an LRU list. */
interface Session {
  /** The sequence numbers whose replies the sender may still ask for. */
  readonly kept: Set<number>;
  last: number;
  ackedBelow: number;
  /** The bounds of the log time at which the session was last used. */
  usedMs: number;
  usedMsMax: number;
  /** The session may have expired or been evicted, depending on log times that the model knows only as bounds. */
  mayBeDropped: boolean;
}

/** A client command in an entry. */
interface Logged {
  readonly position: number;
  readonly name: string;
  /** The model of its session lets the command run. */
  readonly isDue: boolean;
  /** The replicas may have dropped the command's session. */
  readonly mayBeDropped: boolean;
  readonly pipelineId: number;
  /** The session and sequence number, if the session is a client's own. */
  readonly number: string | undefined;
}

/** What an entry changes without running a client command. */
export interface EntryChanges {
  readonly flushes: Flush[];
  /** A SWAPDB may have been refused, so the model no longer knows the store's numbers of the databases. */
  hasUncertainSwap: boolean;
  /** The rows of the cross-shard batches that the entry finishes. */
  readonly batches: { readonly lsn: Lsn; readonly rows: readonly RowChange[]; readonly changes: ShardChanges }[];
}

/** A command that had taken effect and was committed again, because its sender did not get the reply. */
export interface Retry {
  readonly sender: "node" | "client";
  /** The index of the entry in which the command took effect. */
  readonly firstIndex: number;
  /** Whether an earlier command of the session was also unanswered. */
  readonly isPipelined: boolean;
}

interface Group {
  readonly versions: VersionModel;
  readonly limits: SessionLimits;
  readonly sessions: Map<number, Session>;
  readonly clients: ClientSessionModel;
  /** A write in a client's session may be refused for the size of its reply, which the log does not show. */
  readonly hasSmallRoom: boolean;
  /** The client commands of each entry, in order, by entry index. */
  readonly commands: Map<number, readonly Logged[]>;
  /** The pipeline ids of the commands that were escalated to the coordinator. */
  readonly escalated: Set<number>;
  /** The LSN at which each numbered command of a client's session has run. */
  readonly lsnOfNumber: Map<string, Lsn>;
  /**
   * A cross-shard batch has used clients' sessions here, or may have changed whether one has expired.
   * The log does not show those changes.
   */
  sharesSessions: boolean;
  /** The shard has taken part in a move. It may refuse any command before it runs, and may have adopted sessions. */
  movesSlots: boolean;
  /** The index at which each command took effect, by session and sequence number. */
  readonly firstIndexes: Map<string, number>;
  /** The retries in each entry, by entry index. */
  readonly retries: Map<number, readonly Retry[]>;
  /** Maps logical database numbers, which clients use, to physical ones. */
  readonly databases: number[];
  /** The parts of the large commands that have not run, by id. */
  readonly parts: Map<string, Uint8Array[]>;
  next: number;
  /**
   * The bounds of the log time. A shard that votes for a batch advances its log time to that of the batch, and the log
   * does not show the vote.
   */
  logTimeMs: number;
  logTimeMsMax: number;
  /** The greatest difference between those bounds so far. */
  uncertaintyMs: number;
}

/**
 * Checks exactly-once execution in sessions. A model of the sessions derives from the log entries alone which commands
 * take effect. Every replica must run exactly those, whenever it applies the entry, and also after a restart or a
 * snapshot. So no (session, sequence) pair takes effect twice, and all replicas agree on where it does.
 *
 * Whether a shard refers a command to the coordinator depends on its rows, so the model learns that from the replicas.
 */
export class SessionTable {
  readonly #groups: Map<GroupId, Group> = new Map();
  /** The format level at which each shard starts that was added to the running cluster. */
  readonly firstLevels: Map<GroupId, number> = new Map();
  readonly twoPhase: TwoPhaseModel = new TwoPhaseModel();
  readonly #limits: SessionLimits;
  readonly #clientLimits: ClientSessionLimits;
  readonly #hasSmallRoom: boolean;

  constructor(
    limits: SessionLimits = SESSION_LIMITS,
    clientLimits: ClientSessionLimits = CLIENT_SESSION_LIMITS,
    hasSmallRoom = false,
  ) {
    this.#limits = limits;
    this.#clientLimits = clientLimits;
    this.#hasSmallRoom = hasSmallRoom;
  }

  /** Records a committed entry. Any entry other than the group's next one was already reported, and is ignored. */
  committed(group: GroupId, entry: Entry): EntryChanges {
    const state = this.#groupOf(group);
    const changes: EntryChanges = { flushes: [], batches: [], hasUncertainSwap: false };
    if (entry.index !== state.next) return changes;
    if (entry.index > BOOTSTRAP.index + 1) state.versions.endEntry();
    state.next += 1;
    if (entry.kind !== EntryKind.normal || entry.data.length === 0) return changes;
    const commands = commandsOf(state, entry, (command, lsn) => {
      const mayBeRefused = this.twoPhase.mayHoldLocks(group) || mayBeDropped(state, command);
      runOperation(state, command, lsn, changes, mayBeRefused);
      notePrepare(state, command);
      state.movesSlots ||= isPartOfMove(command);
      state.sharesSessions ||= state.movesSlots;
      const batch = this.twoPhase.committed(group, entry.term, command);
      if (batch === undefined) return;
      for (const database of batch.clearedDatabases) changes.flushes.push({ lsn, database: state.databases[database] });
      changes.batches.push({ lsn, rows: rowsOf(batch, state.versions.current, state.databases), changes: batch });
      for (const pair of batch.swaps) swap(state.databases, ...pair);
    });
    state.commands.set(entry.index, commands);
    return changes;
  }

  /** The store's number of each of the clients' databases, after the group's last committed entry. */
  databasesOf(group: GroupId): readonly number[] {
    return this.#groupOf(group).databases;
  }

  /** The retries in a committed entry. */
  retriesIn(group: GroupId, index: number): readonly Retry[] {
    return this.#groupOf(group).retries.get(index) ?? [];
  }

  /** Checks one command that a replica ran. `before` is the position of the previous command of its process, if any. */
  applied(group: GroupId, lsn: Lsn, command: string, by: string, before?: Lsn, isEscalated = false): void {
    const state = this.#groupOf(group);
    const [index, position] = [entryIndexOf(lsn), lsn % LSNS_PER_ENTRY];
    const logged = state.commands.get(index);
    if (logged === undefined) return;
    const ran = logged.find((one) => one.position === position);
    const last = logged.findLast((one) => one.position < position && mustRun(state, one));
    const follows =
      before === undefined || (before < lsn && (last === undefined || before >= lsnAt(index, last.position)));
    if (ran?.name !== command || !mayRun(state, ran, lsn) || !follows) {
      throw broken(
        group,
        index,
        by,
        `${command} at ${position}`,
        logged.filter(({ isDue }) => isDue),
      );
    }
    if (isEscalated) state.escalated.add(ran.pipelineId);
    else if (ran.number !== undefined) {
      state.lsnOfNumber.set(ran.number, lsn);
      this.#checkOneShard(group, ran.number);
    }
  }

  /** A session with a random base moves with its slots, so its numbers are unique in the cluster. */
  #checkOneShard(group: GroupId, number: string): void {
    if (Number(number.split(" ")[1]) < RANDOM_BASE_MIN) return;
    for (const [other, { lsnOfNumber }] of this.#groups) {
      if (other === group || !lsnOfNumber.has(number)) continue;
      throw new Violation(
        "each command of a session takes effect once",
        `${number} ran in groups ${other} and ${group}`,
      );
    }
  }

  #groupOf(id: GroupId): Group {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = {
        limits: this.#limits,
        versions: new VersionModel(this.firstLevels.get(id) ?? LEVEL_1),
        sessions: new Map(),
        clients: new ClientSessionModel(this.#clientLimits),
        hasSmallRoom: this.#hasSmallRoom,
        commands: new Map(),
        escalated: new Set(),
        lsnOfNumber: new Map(),
        sharesSessions: false,
        movesSlots: false,
        firstIndexes: new Map(),
        retries: new Map(),
        databases: Array.from({ length: DATABASES }, (_, number) => number),
        parts: new Map(),
        next: BOOTSTRAP.index + 1,
        logTimeMs: 0,
        logTimeMsMax: 0,
        uncertaintyMs: 0,
      };
      this.#groups.set(id, group);
    }
    return group;
  }
}

/**
 * A command that is due may still be refused before it runs: if its pipeline has been escalated, or if a batch has
 * taken its number.
 */
function mustRun(
  { escalated, sharesSessions, movesSlots, hasSmallRoom }: Group,
  { isDue, mayBeDropped, pipelineId, number }: Logged,
): boolean {
  if (!isDue || movesSlots || mayBeDropped || (pipelineId !== NO_PIPELINE && escalated.has(pipelineId))) return false;
  if (hasSmallRoom && number !== undefined) return false;
  return !sharesSessions || (pipelineId === NO_PIPELINE && number === undefined);
}

/** A command that was escalated to the coordinator has not taken its number, so a retry may run, but only one. */
function mayRun(
  { escalated, sharesSessions, lsnOfNumber, hasSmallRoom }: Group,
  { isDue, number }: Logged,
  lsn: Lsn,
): boolean {
  if (number === undefined) return isDue;
  return (isDue || sharesSessions || hasSmallRoom || escalated.size > 0) && (lsnOfNumber.get(number) ?? lsn) >= lsn;
}

const mayBeDropped = ({ sessions }: Group, { session }: SessionHeader): boolean =>
  sessions.get(session)?.mayBeDropped === true;

function notePrepare(group: Group, { opcode, args }: DecodedCommand): void {
  if (opcode !== Opcode.prepare && opcode !== Opcode.prepareDenyOom) return;
  const { timeMs, changes } = PREPARE_CODEC.decode(args[0] as Uint8Array);
  group.sharesSessions ||= changes.replies.length > 0;
  group.logTimeMsMax = Math.max(group.logTimeMsMax, timeMs);
}

/** Advances the log time at the start of an entry, and expires idle sessions. */
function beginEntry(group: Group, entryMs: number): void {
  group.logTimeMs = Math.max(group.logTimeMs, entryMs);
  group.logTimeMsMax = Math.max(group.logTimeMsMax, entryMs);
  group.uncertaintyMs = Math.max(group.uncertaintyMs, group.logTimeMsMax - group.logTimeMs);
  const { sessions, logTimeMs, logTimeMsMax, limits } = group;
  for (const [id, session] of sessions) {
    if (logTimeMs - session.usedMsMax > limits.idleMs) sessions.delete(id);
    else if (logTimeMsMax - session.usedMs > limits.idleMs) session.mayBeDropped = true;
  }
  if (!group.clients.begin(logTimeMs, group.uncertaintyMs)) group.sharesSessions = true;
}

const isPartOfMove = ({ opcode, args }: DecodedCommand): boolean =>
  opcode === Opcode.importRows ||
  opcode === Opcode.importRowsDenyOom ||
  (opcode === Opcode.lock && LOCK_CODEC.decode(args[0] as Uint8Array).range !== undefined);

function broken(group: GroupId, index: number, by: string, ran: string, due: readonly Logged[]): Violation {
  const names = due.map(({ name }) => name).join();
  const detail = `group ${group}, index ${index}: ${by} ran [${ran}], but the model expects [${names}]`;
  return new Violation("each command of a session takes effect once", detail);
}

/** A FLUSHDB of a physical database, or a FLUSHALL if `database` is undefined. */
export interface Flush {
  readonly lsn: Lsn;
  readonly database: number | undefined;
  readonly mayBeRefused?: boolean;
}

/** Returns the entry's client commands, and passes every command that its session lets run to `onDue`. */
function commandsOf(group: Group, entry: Entry, onDue: (command: DecodedCommand, lsn: Lsn) => void): Logged[] {
  const decoder = new EntryDecoder();
  decoder.open(entry.data, `index ${entry.index}`);
  beginEntry(group, decoder.logTimeMs);
  const commands: Logged[] = [];
  for (let position = 0; decoder.next(); position += 1) {
    const { command } = decoder;
    group.versions.add(command);
    assemble(group, command);
    const { opcode, session, sequence, pipelineId, isFromClient } = command;
    const isDue = session === NO_SESSION || admit(group, entry.index, command);
    if (isDue) onDue(command, lsnAt(entry.index, position));
    const name = commandByOpcode(opcode)?.name;
    const number = isFromClient ? `${session} ${sequence}` : undefined;
    if (name !== undefined)
      commands.push({ position, name, isDue, mayBeDropped: mayBeDropped(group, command), pipelineId, number });
  }
  return commands;
}

function admit(group: Group, index: number, command: DecodedCommand): boolean {
  const { session, sequence, ackedBelow } = command;
  // A session id that comes from a client never refers to a node's session.
  if (command.isFromClient && !group.clients.has(session)) return false;
  noteRetry(group, index, command);
  if (!isDue(group, session, sequence, ackedBelow)) return false;
  group.firstIndexes.set(`${session} ${sequence}`, index);
  return true;
}

/** A shard that holds locks refuses to clear or swap databases on its own. */
function runOperation(
  group: Group,
  { opcode, slot, args }: DecodedCommand,
  lsn: Lsn,
  changes: EntryChanges,
  mayBeRefused: boolean,
): void {
  if (opcode === Opcode.sessionOpen && args.length === 0) openSession(group, group.versions.current);
  else if (opcode === Opcode.sessionOpen)
    group.clients.open(group.versions.current, decodeSessionNumber(args[0] as Uint8Array));
  else if (opcode === Opcode.sessionClose) {
    const [id, base] = args.map(decodeSessionNumber);
    group.clients.close(id as number, base as number);
  } else if (opcode === Opcode.lowerTime) {
    // The log does not show whether the operation takes effect, so only the lower bounds follow it.
    group.logTimeMs = Math.min(group.logTimeMs, LOWERING_CODEC.decode(args[0] as Uint8Array).toMs);
    for (const session of group.sessions.values()) session.usedMs = Math.min(session.usedMs, group.logTimeMs);
    group.sharesSessions = true;
  } else if (opcode === Opcode.clearKeys) {
    const database = hasMultiSlotFlag(slot) ? group.databases[databaseOf(slot)] : undefined;
    changes.flushes.push({ lsn, database, mayBeRefused });
  } else if (opcode === Opcode.swap) {
    swap(group.databases, ...(args[0] as unknown as [number, number]));
    changes.hasUncertainSwap ||= mayBeRefused;
  }
}

/** Collects parts, and replaces the operation that runs them by their command. A leader never omits a part. */
function assemble({ parts }: Group, command: DecodedCommand): void {
  if (command.opcode === Opcode.stagePart) {
    const { id, bytes } = decodeCommandPart(command.args);
    parts.set(latin1(id), [...(parts.get(latin1(id)) ?? []), bytes]);
  } else if (command.opcode === Opcode.runStaged) {
    const id = latin1(command.args[0] as Uint8Array);
    Object.assign(command, decodeAssembledCommand(concatBytes(parts.get(id) ?? [])));
    parts.delete(id);
  }
}

function noteRetry(group: Group, index: number, { session, sequence, ackedBelow }: SessionHeader): void {
  const firstIndex = group.firstIndexes.get(`${session} ${sequence}`);
  const isClient = group.clients.has(session);
  if (firstIndex === undefined || !(isClient || group.sessions.has(session))) return;
  const retry: Retry = { sender: isClient ? "client" : "node", firstIndex, isPipelined: sequence > ackedBelow };
  group.retries.set(index, [...(group.retries.get(index) ?? []), retry]);
}

function swap(databases: number[], one: number, other: number): void {
  [databases[one], databases[other]] = [databases[other] as number, databases[one] as number];
}

/** Opens a session. A full table evicts the least recently used session, with the lowest id breaking ties. */
function openSession({ sessions, logTimeMs, logTimeMsMax, limits }: Group, id: number): void {
  if (sessions.size >= limits.sessionsMax) evict(sessions);
  const used = { usedMs: logTimeMs, usedMsMax: logTimeMsMax };
  sessions.set(id, { kept: new Set(), last: 0, ackedBelow: 1, ...used, mayBeDropped: false });
}

/** If the model cannot tell which session the replicas evict, it keeps and marks every candidate. */
function evict(sessions: Map<number, Session>): void {
  const present = [...sessions].filter(([, { mayBeDropped }]) => !mayBeDropped);
  const candidates = present.filter(
    ([id, { usedMs }]) => !present.some(([other, { usedMsMax }]) => (usedMsMax - usedMs || other - id) < 0),
  );
  const isCertain = candidates.length === 1 && present.length === sessions.size;
  for (const [id, session] of candidates) {
    if (isCertain) sessions.delete(id);
    else session.mayBeDropped = true;
  }
}

/**
 * Whether a command takes effect. In a node's session, it must have the next sequence number, and the session must have
 * room for its reply.
 */
function isDue(group: Group, id: number, sequence: number, ackedBelow: number): boolean {
  if (group.clients.has(id)) return group.clients.isDue(id, sequence, ackedBelow);
  const { sessions, logTimeMs, limits } = group;
  const session = sessions.get(id);
  if (session === undefined) return false;
  session.usedMs = logTimeMs;
  session.usedMsMax = group.logTimeMsMax;
  session.ackedBelow = Math.max(session.ackedBelow, Math.min(ackedBelow, session.last + 1));
  for (const kept of session.kept) if (kept < session.ackedBelow) session.kept.delete(kept);
  if (sequence !== session.last + 1 || session.kept.size >= limits.repliesMax) return false;
  session.last = sequence;
  session.kept.add(sequence);
  return true;
}
