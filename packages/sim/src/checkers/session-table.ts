import type { GroupId } from "sherd/core/base";
import { DATABASES, databaseOf, isInAnySlots } from "sherd/core/base";
import { commandByOpcode } from "sherd/core/execution/commands";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  type CommandOrigin,
  decodeSessionNumber,
  EntryDecoder,
  NO_SESSION,
  Opcode,
  SESSION_LIMITS,
  type SessionLimits,
} from "sherd/core/execution/state-machine";
import { BOOTSTRAP, type Entry, EntryKind } from "sherd/core/raft";
import { PLACES, type Place } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import { ClientSessionModel } from "./client-sessions.ts";

/** A minimal model of a node's session, without encoded replies, rows or an LRU list. */
interface Session {
  /** The sequence numbers whose replies the sender may still ask for. */
  readonly kept: Set<number>;
  last: number;
  ackedBelow: number;
  usedMs: number;
}

interface Effective {
  readonly position: number;
  readonly name: string;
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
  readonly limits: SessionLimits;
  readonly sessions: Map<number, Session>;
  readonly clients: ClientSessionModel;
  /** The commands of each entry that take effect, in order, by entry index. */
  readonly effective: Map<number, readonly Effective[]>;
  /** The index at which each command took effect, by session and sequence number. */
  readonly firstIndexes: Map<string, number>;
  /** The retries in each entry, by entry index. */
  readonly retries: Map<number, readonly Retry[]>;
  /** Maps logical database numbers, which clients use, to physical ones. */
  readonly databases: number[];
  next: number;
  logTimeMs: number;
}

/**
 * Checks exactly-once execution in sessions. A model of the sessions derives from the log entries alone which commands
 * take effect. Every replica must run exactly those, whenever it applies the entry, and also after a restart or a
 * snapshot. So no (session, sequence) pair takes effect twice, and all replicas agree on where it does.
 */
export class SessionTable {
  readonly #groups: Map<GroupId, Group> = new Map();
  readonly #limits: SessionLimits;
  readonly #clientLimits: ClientSessionLimits;

  constructor(limits: SessionLimits = SESSION_LIMITS, clientLimits: ClientSessionLimits = CLIENT_SESSION_LIMITS) {
    this.#limits = limits;
    this.#clientLimits = clientLimits;
  }

  /**
   * Records a committed entry and returns its FLUSHALL and FLUSHDB commands. Any entry other than the group's next one
   * was already reported by another replica, and is ignored.
   */
  committed(group: GroupId, entry: Entry): readonly Flush[] {
    const state = this.#groupOf(group);
    if (entry.index !== state.next) return [];
    state.next += 1;
    if (entry.kind !== EntryKind.normal || entry.data.length === 0) return [];
    const { commands, flushes } = effective(state, entry);
    state.effective.set(entry.index, commands);
    return flushes;
  }

  /** The retries in a committed entry. */
  retriesIn(group: GroupId, index: number): readonly Retry[] {
    return this.#groupOf(group).retries.get(index) ?? [];
  }

  /** Checks the commands that a replica ran, in order, for an entry of format level 1. */
  appliedEntry(group: GroupId, index: number, commands: readonly string[], by: string): void {
    const due = this.#groupOf(group).effective.get(index);
    if (due !== undefined && due.map(({ name }) => name).join() !== commands.join()) {
      throw broken(group, index, by, commands.join(), due);
    }
  }

  /** Checks one command that a replica ran. `before` is the position of the previous command of its process, if any. */
  applied(group: GroupId, place: Place, command: string, by: string, before?: Place): void {
    const index = Math.floor(place / PLACES);
    const due = this.#groupOf(group).effective.get(index);
    if (due === undefined) return;
    const at = due.findIndex(({ position }) => position === place % PLACES);
    const last = due[at - 1];
    const follows =
      last === undefined ? (before ?? 0) < index * PLACES : (before ?? -1) === index * PLACES + last.position;
    if (due[at]?.name !== command || (before !== undefined && !follows))
      throw broken(group, index, by, `${command} at ${place % PLACES}`, due);
  }

  #groupOf(id: GroupId): Group {
    let group = this.#groups.get(id);
    if (group === undefined) {
      group = {
        limits: this.#limits,
        sessions: new Map(),
        clients: new ClientSessionModel(this.#clientLimits),
        effective: new Map(),
        firstIndexes: new Map(),
        retries: new Map(),
        databases: Array.from({ length: DATABASES }, (_, number) => number),
        next: BOOTSTRAP.index + 1,
        logTimeMs: 0,
      };
      this.#groups.set(id, group);
    }
    return group;
  }
}

function broken(group: GroupId, index: number, by: string, ran: string, due: readonly Effective[]): Violation {
  const names = due.map(({ name }) => name).join();
  const detail = `group ${group}, index ${index}: ${by} ran [${ran}], but the model expects [${names}]`;
  return new Violation("each command of a session takes effect once", detail);
}

/** A FLUSHDB of a physical database, or a FLUSHALL if `database` is undefined. */
export interface Flush {
  readonly place: Place;
  readonly database: number | undefined;
}

function effective(group: Group, entry: Entry): { readonly commands: Effective[]; readonly flushes: readonly Flush[] } {
  const decoder = new EntryDecoder();
  decoder.open(entry.data, `index ${entry.index}`);
  group.logTimeMs = Math.max(group.logTimeMs, decoder.logTimeMs);
  for (const [id, { usedMs }] of group.sessions) {
    if (group.logTimeMs - usedMs > group.limits.idleMs) group.sessions.delete(id);
  }
  group.clients.begin(group.logTimeMs);
  const commands: Effective[] = [];
  const flushes: Flush[] = [];
  for (let position = 0; decoder.next(); position += 1) {
    const { opcode, slot, session, sequence, ackedBelow, args } = decoder.command;
    if (session !== NO_SESSION) {
      // A session id that comes from a client never refers to a node's session.
      if (decoder.command.isFromClient && !group.clients.has(session)) continue;
      noteRetry(group, entry.index, decoder.command);
      if (!isDue(group, session, sequence, ackedBelow)) continue;
      group.firstIndexes.set(`${session} ${sequence}`, entry.index);
    }
    const place = entry.index * PLACES + position;
    if (opcode === Opcode.sessionOpen && args.length === 0) openSession(group, place);
    else if (opcode === Opcode.sessionOpen) group.clients.open(place, decodeSessionNumber(args[0] as Uint8Array));
    else if (opcode === Opcode.sessionClose) {
      const [id, base] = args.map(decodeSessionNumber);
      group.clients.close(id as number, base as number);
    }
    if (opcode === Opcode.flush) {
      flushes.push({ place, database: isInAnySlots(slot) ? group.databases[databaseOf(slot)] : undefined });
    }
    if (opcode === Opcode.swap) swap(group.databases, ...(args[0] as unknown as [number, number]));
    const spec = commandByOpcode(opcode);
    if (spec !== undefined) commands.push({ position, name: spec.name });
  }
  return { commands, flushes };
}

function noteRetry(group: Group, index: number, { session, sequence, ackedBelow }: CommandOrigin): void {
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
function openSession({ sessions, logTimeMs, limits }: Group, id: number): void {
  if (sessions.size >= limits.sessionsMax) {
    const byUse = [...sessions].sort(([left, { usedMs }], [right, other]) => usedMs - other.usedMs || left - right);
    sessions.delete(byUse[0]?.[0] as number);
  }
  sessions.set(id, { kept: new Set(), last: 0, ackedBelow: 1, usedMs: logTimeMs });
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
  session.ackedBelow = Math.max(session.ackedBelow, Math.min(ackedBelow, session.last + 1));
  for (const kept of session.kept) if (kept < session.ackedBelow) session.kept.delete(kept);
  if (sequence !== session.last + 1 || session.kept.size >= limits.repliesMax) return false;
  session.last = sequence;
  session.kept.add(sequence);
  return true;
}
