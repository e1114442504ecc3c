import { RespReplyParser } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import { type Incident, isHiddenByProxy } from "../excuses/index.ts";
import { Conversation, type Referee } from "../referee/index.ts";
import type { SessionUses } from "./session-uses.ts";

const INVARIANT = "a proxy hides faults from its clients";
/** With an outdated map, a write may go to a shard that never had its session, and the first refusal may be lost. */
const UNKNOWN_SESSION = /SESSIONUNKNOWN session (\d+) is not open here/;
/** The workloads that send these commands check that they end. */
const BLOCKING = /^(b\w*pop|blmove|xread)/;

const LOGIN = /^\*3\r\n\$4\r\nauth\r\n(?:.*\r\n){3}(.*)\r\n/;

/** What the monitor needs to know about the proxy and the run. */
export interface MonitoredProxy {
  readonly name: string;
  readonly referee: Referee;
  readonly pauseMsMax: number;
  /** Whether the proxy has lacked a serving node for the longest pause, at some time since `sinceMs`. */
  hasExpired(sinceMs: number): boolean;
  readonly sessions: SessionUses;
  readonly isShuttingDown: boolean;
  /** The proxy may close a client that has logged in with one of these. */
  readonly removedPasswords: ReadonlySet<string>;
}

/** Watches the bytes between one client and its proxy, and fails the run if the client learns of a fault. */
export class ClientMonitor {
  readonly #name: string;
  readonly #proxy: MonitoredProxy;
  readonly #conversation: Conversation;
  readonly #replies: RespReplyParser = new RespReplyParser();
  /** Since when the client has waited without a break. */
  #sinceMs: number;
  #repliedMs = 0;
  #hasFailed = false;
  #hasLeft = false;
  /** The password of a client whose first command was AUTH with a user name, and "" for any other client. */
  #password: string | undefined;

  constructor(name: string, proxy: MonitoredProxy) {
    this.#name = name;
    this.#proxy = proxy;
    this.#conversation = new Conversation(proxy.referee, { proxy: proxy.name });
    this.#sinceMs = this.#nowMs;
  }

  get #nowMs(): number {
    return this.#proxy.referee.world.nowMs;
  }

  onInput(bytes: Uint8Array): void {
    this.#password ??= LOGIN.exec(latin1(bytes))?.[1] ?? "";
    if (this.#conversation.isIdle && !this.#hasFailed) this.#sinceMs = this.#nowMs;
    this.#conversation.onRequests(bytes);
  }

  onOutput(bytes: Uint8Array): void {
    for (const reply of this.#replies.push(bytes.slice())) {
      if (this.#conversation.isPush(reply)) continue;
      const incident = this.#conversation.onReply(reply);
      this.#repliedMs = this.#nowMs;
      this.#hasFailed = incident !== undefined && isHiddenByProxy(incident.error);
      if (incident === undefined) continue;
      const session = UNKNOWN_SESSION.exec(incident.error)?.[1];
      const hasSessionMoved = session !== undefined && this.#proxy.sessions.hasMovedApart(session, this.#sinceMs);
      this.#require({ ...incident, hasSessionMoved });
    }
  }

  /** Describes the command for which the client has waited since `sinceMs` or longer, unless it may block. */
  waitSince(sinceMs: number): string | undefined {
    const [command] = this.#conversation.open;
    if (command === undefined || BLOCKING.test(command) || Math.max(this.#sinceMs, this.#repliedMs) > sinceMs)
      return undefined;
    return `${this.#name} has waited for ${command} since ${Math.round(this.#sinceMs)} ms`;
  }

  /** The client has closed the connection. */
  onLeft(): void {
    this.#hasLeft = true;
  }

  /** The proxy has closed the connection. */
  onClosed(): void {
    if (this.#hasLeft || (this.#proxy.isShuttingDown && this.#conversation.isIdle)) return;
    if (this.#password !== undefined && this.#proxy.removedPasswords.has(this.#password)) return;
    this.#require(this.#conversation.onClosed());
  }

  #require(incident: Incident): void {
    const proxy = this.#proxy;
    const sinceMs = this.#conversation.isIdle && !this.#hasFailed ? this.#nowMs : this.#sinceMs;
    const hasPauseEnded = this.#nowMs - sinceMs >= proxy.pauseMsMax || proxy.hasExpired(sinceMs);
    proxy.referee.require({ ...incident, hasPauseEnded }, INVARIANT);
  }
}
