import { assert, LEVEL_3, utf8 } from "../../../base/index.ts";
import { errorReply, integer, OK, type Reply } from "../../commands/index.ts";
import { PLACES } from "../applied.ts";
import {
  CLIENT_SESSION_LIMITS,
  type ClientSessionLimits,
  ClientSessions,
  decodeSessionNumber,
} from "../client-sessions.ts";
import { type CommandView, NO_SESSION } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import type { LevelState } from "../level-state.ts";
import { type SessionLimits, Sessions } from "../sessions.ts";

type Operation = "sessionOpen" | "sessionClose" | "refuse";

/**
 * Deduplicates retried writes (Raft thesis, section 6.3). A command with a session runs once, and a retry gets the
 * stored reply. Nodes forward their clients' writes in ordered sessions. Client libraries have unordered sessions of
 * their own.
 */
export class SessionFeature implements ShardFeature<Operation>, CommandGuard {
  readonly guard: CommandGuard = this;
  readonly #state: ShardState;
  readonly #level: LevelState;
  readonly #ofNodes: Sessions;
  readonly #ofClients: ClientSessions;

  constructor(
    state: ShardState,
    level: LevelState,
    limits: {
      readonly sessions?: SessionLimits | undefined;
      readonly clientSessions?: ClientSessionLimits | undefined;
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
  }

  readonly operations: ShardFeature<Operation>["operations"] = {
    sessionOpen: ({ args: [base] }, place) => {
      assert(this.#state.applied.commandsApplied < PLACES, "an entry has fewer commands than places");
      if (base !== undefined) return this.#ofClients.open(place, decodeSessionNumber(base));
      this.#ofNodes.open(place, this.#state.context.nowMs);
      return integer(place);
    },
    sessionClose: ({ args }) => {
      const [id, base] = args as [Uint8Array, Uint8Array];
      this.#ofClients.close(decodeSessionNumber(id), decodeSessionNumber(base));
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
  }

  before(command: CommandView): Reply | undefined {
    const { session, sequence, ackedBelow } = command;
    if (session === NO_SESSION) return undefined;
    return this.#isOfClient(command)
      ? this.#ofClients.admit(session, sequence, ackedBelow)
      : this.#ofNodes.admit(session, sequence, ackedBelow, this.#state.context.nowMs);
  }

  after(command: CommandView, reply: Reply): void {
    const { session, sequence, slot } = command;
    if (session === NO_SESSION) return;
    if (this.#isOfClient(command)) this.#ofClients.store(session, sequence, reply);
    else this.#ofNodes.store(session, sequence, slot, reply);
  }

  /** Below level 3 an entry does not say who named the session. */
  #isOfClient({ isFromClient, session }: CommandView): boolean {
    return isFromClient || this.#ofClients.has(session);
  }

  save({ put, remove }: SystemRowWriter): void {
    this.#ofNodes.writeChanges(put, remove);
    this.#ofClients.writeChanges(put, remove);
    if (this.#level.current >= LEVEL_3) this.#ofClients.removeUnusedClock(remove);
  }
}
