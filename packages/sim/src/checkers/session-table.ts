import type { GroupId } from "sherd/core/base";
import { DATABASES, databaseOf, saysAnySlots } from "sherd/core/base";
import { commandByOpcode } from "sherd/core/command";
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
} from "sherd/core/machine";
import { BOOTSTRAP, type Entry, EntryKind } from "sherd/core/raft";
import { PLACES, type Place } from "../node/index.ts";
import { Violation } from "../world/index.ts";
import { ClientSessionModel } from "./client-sessions.ts";

/** What the state has to know of a session, said as simply as it can be: no bytes, no rows, no order of use. */
interface Session {
  /** Sequences of which the sender may still ask for the reply. */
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
  /** The index of the entry in which it took effect. */
  readonly firstIndex: number;
  /** An earlier command of its session was unanswered, too. */
  readonly isPipelined: boolean;
}

interface Group {
  readonly limits: SessionLimits;
  readonly sessions: Map<number, Session>;
  readonly clients: ClientSessionModel;
  /** By index: the commands of the entry that take effect, in their order. */
  readonly effective: Map<number, readonly Effective[]>;
  /** By session and sequence: the index at which a command took effect. */
  readonly firstIndexes: Map<string, number>;
  /** By index. */
  readonly retries: Map<number, readonly Retry[]>;
  /** By the number that clients know: under which one the rows lie. */
  readonly databases: number[];
  next: number;
  logTimeMs: number;
}

/**
 * Exactly once in sessions: which commands of each entry take effect, by a model of the sessions that sees the entries
 * alone; and that every replica runs these and no others, at whatever time it comes to the entry, from the log or behind
 * a snapshot. So no (session, sequence) has two effects, and all replicas agree on the one.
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
   * An entry that some replica has committed. What is not the next of its group was seen before. Answers with the commands in it
   * that remove all keys.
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

  /** What a replica ran while it applied an entry of level 1, in that order. */
  appliedEntry(group: GroupId, index: number, commands: readonly string[], by: string): void {
    const due = this.#groupOf(group).effective.get(index);
    if (due !== undefined && due.map(({ name }) => name).join() !== commands.join()) {
      throw broken(group, index, by, commands.join(), due);
    }
  }

  /** The command that a replica ran. `before`: the place of the one that its process ran before, if there is one. */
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
  const detail = `group ${group}, index ${index}: ${by} ran [${ran}], but due are [${names}]`;
  return new Violation("each command of a session takes effect once", detail);
}

/** Removes the keys of a database, which is numbered as its rows are; undefined: of all. */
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
      // A session that a client has named is never one of a node.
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
      flushes.push({ place, database: saysAnySlots(slot) ? group.databases[databaseOf(slot)] : undefined });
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

/** Where there is no room, the one that was not used for the longest time makes some; of several, that of the lowest id. */
function openSession({ sessions, logTimeMs, limits }: Group, id: number): void {
  if (sessions.size >= limits.sessionsMax) {
    const byUse = [...sessions].sort(([left, { usedMs }], [right, other]) => usedMs - other.usedMs || left - right);
    sessions.delete(byUse[0]?.[0] as number);
  }
  sessions.set(id, { kept: new Set(), last: 0, ackedBelow: 1, usedMs: logTimeMs });
}

/** The next of its session, unless that keeps too many replies. */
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
