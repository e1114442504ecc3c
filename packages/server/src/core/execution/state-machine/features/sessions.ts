import { assert, LEVEL_3, type Slot, type SlotRange, utf8 } from "../../../base/index.ts";
import { LARGE_REPLY_LIMITS, type LargeReplyLimits } from "../../admission/index.ts";
import { errorReply, integer, needsCoordinator, OK, type Reply, replyBytes } from "../../commands/index.ts";
import { LSNS_PER_ENTRY } from "../applied.ts";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  ClientSessions,
  decodeSessionNumber,
  NOT_KEPT,
} from "../client-sessions.ts";
import { type CommandOrigin, type CommandView, NO_SESSION } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import { KeptReplies } from "../kept-replies.ts";
import type { LevelState } from "../level-state.ts";
import { SESSION_ERROR, type SessionLimits, Sessions } from "../sessions.ts";
import { type SessionReply } from "../two-phase/changes.ts";

type Operation = "sessionOpen" | "sessionClose" | "refuse" | "takeReply" | "releaseReply";

const numbersIn = (args: readonly Uint8Array[]): [number, number] => args.map(decodeSessionNumber) as [number, number];

/**
 * Deduplicates retried writes (Raft thesis, section 6.3). A command with a session runs once, and a retry gets the
 * stored reply. Nodes forward their clients' writes in ordered sessions. Client libraries have unordered sessions of
 * their own. In place of a large reply a session stores NOT_KEPT, which `KeptReplies` overrides while it has the reply.
 */
export class SessionFeature implements ShardFeature<Operation>, CommandGuard {
  readonly guard: CommandGuard = this;
  readonly #state: ShardState;
  readonly #level: LevelState;
  readonly #ofNodes: Sessions;
  readonly #ofClients: ClientSessions;
  readonly #kept: KeptReplies;
  readonly #largeBytes: number;

  constructor(
    state: ShardState,
    level: LevelState,
    limits: {
      readonly sessions?: SessionLimits | undefined;
      readonly clientSessions?: ClientSessionLimits | undefined;
      readonly replies?: LargeReplyLimits | undefined;
    },
  ) {
    const { keyspace, applied } = state;
    const row = (name: string): Uint8Array | undefined => keyspace.system(name);
    this.#state = state;
    this.#level = level;
    this.#ofNodes = new Sessions(limits.sessions);
    this.#ofNodes.load(keyspace.systemNames(Sessions.rowPrefix), row);
    this.#ofClients = new ClientSessions(applied.logTimeMs, limits.clientSessions ?? CLIENT_SESSION_LIMITS);
    this.#ofClients.load(keyspace.systemNames(ClientSessions.rowPrefix), row);
    const replyLimits = limits.replies ?? LARGE_REPLY_LIMITS;
    this.#largeBytes = replyLimits.largeBytes;
    this.#kept = new KeptReplies(replyLimits);
    this.#kept.load(keyspace.systemNames(KeptReplies.rowPrefix), row);
  }

  readonly operations: ShardFeature<Operation>["operations"] = {
    sessionOpen: ({ args: [base] }, lsn) => {
      assert(this.#state.applied.commandsApplied < LSNS_PER_ENTRY, "an entry has fewer commands than LSNs");
      const { nowMs } = this.#state.context;
      const openedMs = this.#level.current >= LEVEL_3 ? nowMs : 0;
      if (base !== undefined) return this.#ofClients.open(lsn, decodeSessionNumber(base), openedMs);
      this.#ofNodes.open(lsn, nowMs);
      return integer(lsn);
    },
    sessionClose: ({ args }) => {
      const [id, base] = numbersIn(args);
      const wasOpen = this.#ofClients.has(id);
      this.#ofClients.close(id, base);
      if (wasOpen && !this.#ofClients.has(id)) this.#kept.acknowledge(id, Number.POSITIVE_INFINITY);
      return OK;
    },
    takeReply: ({ args }) => {
      const reply = this.#kept.get(...numbersIn(args));
      this.#kept.drop(...numbersIn(args));
      return reply ?? NOT_KEPT;
    },
    releaseReply: ({ args }) => {
      this.#kept.drop(...numbersIn(args));
      return OK;
    },
    refuse: ({ args: [kind, text] }) =>
      errorReply(kind === undefined ? "ERR" : utf8(kind), text === undefined ? "refused" : utf8(text)),
  };

  get size(): number {
    return this.#ofNodes.size + this.#ofClients.size;
  }

  beginEntry(logTimeMs: number): void {
    this.#ofNodes.expire(logTimeMs);
    this.#ofClients.begin(logTimeMs);
    if (this.#kept.size > 0) this.#kept.expire(logTimeMs);
  }

  before(command: CommandView): Reply | undefined {
    return command.session === NO_SESSION ? undefined : this.#admit(command, command.slot, this.#isOfClient(command));
  }

  #idOf({ session, sequence }: CommandOrigin, isOfClient: boolean): number {
    return isOfClient && this.#level.current >= LEVEL_3 ? this.#ofClients.resolve(session, sequence) : session;
  }

  #admit(origin: CommandOrigin, slot: Slot, isOfClient: boolean): Reply | undefined {
    const { sequence, ackedBelow } = origin;
    const session = this.#idOf(origin, isOfClient);
    const reply = isOfClient
      ? this.#ofClients.admit(session, sequence, ackedBelow, slot)
      : this.#ofNodes.admit(session, sequence, ackedBelow, this.#state.context.nowMs);
    if (this.#kept.size === 0) return reply;
    const isUnknown = reply?.type === "error" && reply.kind === SESSION_ERROR.unknown;
    // A node acknowledges a write before it has received the large reply, and releases the reply separately.
    if (isOfClient && !isUnknown) this.#kept.acknowledge(session, Math.min(ackedBelow, sequence));
    return this.#orKept(reply, session, sequence);
  }

  /** Replaces a session's placeholder by the large reply, if that is still kept. */
  #orKept(reply: Reply | undefined, session: number, sequence: number): Reply | undefined {
    const mayBeKept = reply?.type === "error" && reply.kind === SESSION_ERROR.acknowledged;
    return mayBeKept ? (this.#kept.get(session, sequence) ?? reply) : reply;
  }

  after(command: CommandView, reply: Reply): void {
    const { sequence, slot } = command;
    if (command.session === NO_SESSION) return;
    const session = this.#idOf(command, this.#isOfClient(command));
    // The coordinator runs a refused command under the same sequence number, so the refusal must not take it.
    if (needsCoordinator(reply) && this.#isOfClient(command)) return;
    const stored = this.keepIfLarge(session, sequence, reply);
    if (this.#isOfClient(command)) this.#ofClients.store(session, sequence, stored);
    else this.#ofNodes.store(session, sequence, slot, stored);
  }

  /** Returns what the session must store for this reply. */
  keepIfLarge(session: number, sequence: number, reply: Reply): Reply {
    const bytes = replyBytes(reply);
    const { level, nowMs } = this.#state.context;
    if (bytes <= this.#largeBytes || level < LEVEL_3) return reply;
    this.#kept.keep(session, sequence, reply, bytes, nowMs);
    return NOT_KEPT;
  }

  // The coordinator runs a write outside the log. The write's session is checked before its batch is decided, and the
  // reply is stored afterwards, unconditionally.

  peekForNode({ session, sequence, ackedBelow }: CommandOrigin, pending: number): Reply | undefined {
    return this.#orKept(this.#ofNodes.peek(session, sequence, ackedBelow, pending), session, sequence);
  }

  recordForNode({ origin: { session, sequence, ackedBelow }, slot, reply }: SessionReply): void {
    const stored = this.keepIfLarge(session, sequence, reply);
    this.#ofNodes.record(session, sequence, ackedBelow, slot, stored, this.#state.context.nowMs);
  }

  admitForClient({ origin, slot }: SessionReply): Reply | undefined {
    return this.#admit(origin, slot, true);
  }

  clientSessionRows(): Uint8Array[] {
    return this.#ofClients.rows();
  }

  adoptClientSessions(rows: readonly Uint8Array[], range: SlotRange): void {
    this.#ofClients.adopt(rows, range, this.#state.context.nowMs);
  }

  recordForClient({ origin, reply }: SessionReply): void {
    const [session, sequence] = [this.#idOf(origin, true), origin.sequence];
    if (this.#ofClients.has(session))
      this.#ofClients.store(session, sequence, this.keepIfLarge(session, sequence, reply));
  }

  /** Below level 3 an entry does not say who named the session. */
  #isOfClient({ isFromClient, session }: CommandView): boolean {
    return isFromClient || this.#ofClients.has(session);
  }

  save({ put, remove }: SystemRowWriter): void {
    this.#ofNodes.writeChanges(put, remove);
    this.#ofClients.writeChanges(put, remove);
    this.#kept.save({ put, remove });
    if (this.#level.current >= LEVEL_3) this.#ofClients.removeUnusedClock(remove);
  }
}
