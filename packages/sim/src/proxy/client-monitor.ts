import { RespError, RespPush, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import { Violation, type World } from "../world/index.ts";
import type { SessionUses } from "./session-uses.ts";

const INVARIANT = "a proxy hides faults from its clients";
/** The errors that report an unknown outcome, ask for a retry, or belong to the proxy's own sessions. */
const HIDDEN = /^(EXECABORT Transaction discarded because of: )?(INDETERMINATE|CLUSTERDOWN|TRYAGAIN|LOADING|SESSION)/;
/**
 * A node refuses the repetition of a write without asking its session if it has a full disk or too much data, or if the
 * keys are in several shards. They may have been in one at the first attempt, because slots move.
 */
const REFUSED_IN_DOUBT = /^INDETERMINATE .*: the node replies (MISCONF|OOM|CROSSSLOT) /;
const FORGOTTEN_IN_DOUBT = /^INDETERMINATE .*: the node replies SESSION(UNKNOWN|ACKED) /;
const WITHOUT_SESSION = /^INDETERMINATE .*: it cannot be repeated, because its session was refused with SESSIONLIMIT /;
/** A cluster has no sessions until it has raised its format level, for which it must have seen all its nodes. */
const BEFORE_SESSIONS =
  /^INDETERMINATE .*: it cannot be repeated, because its session was refused with ERR SHERD_LEVEL_NOT_YET:/;
/** With an outdated map, a write may go to a shard that never had its session, and the first refusal may be lost. */
const IN_OTHER_SHARD = /^INDETERMINATE .*: the node replies SESSIONUNKNOWN session (\d+) is not open here/;
/** The reply of a read in a round whose writes have an unknown outcome, which is judged with their replies. */
const LOST_WITH_WRITES = /^CLUSTERDOWN The reply was lost with those of the writes/;
/** The commands of the simulator's clients that have an effect, but cannot be numbered. */
const UNREPEATABLE: ReadonlySet<string> = new Set(["config", "ft.dropindex dd"]);
/** The workloads that send these commands check that they end. */
const BLOCKING = /^(b\w*pop|blmove|xread)/;

/** What the monitor needs to know about the proxy and the run. */
export interface Circumstances {
  readonly world: World;
  readonly pauseMsMax: number;
  /** The run has lowered the limits of sessions or of their stored replies. */
  readonly hasSmallSessions: boolean;
  /** Whether the proxy has lacked a serving node for the longest pause, at some time since `sinceMs`. */
  hasExpired(sinceMs: number): boolean;
  readonly sessions: SessionUses;
  readonly isShuttingDown: boolean;
}

const wordOf = (value: RespValue | undefined): string =>
  value instanceof Uint8Array ? latin1(value).toLowerCase() : "";

/** Watches the bytes between one client and its proxy, and fails the run if the client learns of a fault. */
export class ClientMonitor {
  readonly #name: string;
  readonly #circumstances: Circumstances;
  readonly #commands: RespReplyParser = new RespReplyParser();
  readonly #replies: RespReplyParser = new RespReplyParser();
  /** The names of the commands without a reply. */
  readonly #open: string[] = [];
  /** Since when the client has waited without a break. */
  #sinceMs: number;
  #repliedMs = 0;
  #hasFailed = false;
  #isSubscriber = false;
  #hasLeft = false;

  constructor(name: string, circumstances: Circumstances) {
    this.#name = name;
    this.#circumstances = circumstances;
    this.#sinceMs = circumstances.world.nowMs;
  }

  onInput(bytes: Uint8Array): void {
    for (const command of this.#commands.push(bytes.slice())) {
      if (this.#open.length === 0 && !this.#hasFailed) this.#sinceMs = this.#circumstances.world.nowMs;
      const words = command as RespValue[];
      const name = wordOf(words[0]);
      this.#isSubscriber ||= name.endsWith("subscribe");
      this.#open.push(name === "ft.dropindex" && wordOf(words[2]) === "dd" ? "ft.dropindex dd" : name);
    }
  }

  onOutput(bytes: Uint8Array): void {
    for (const reply of this.#replies.push(bytes.slice())) {
      if (reply instanceof RespPush && !wordOf(reply.items[0]).endsWith("subscribe")) continue;
      const command = this.#open.shift() ?? "";
      this.#repliedMs = this.#circumstances.world.nowMs;
      const error = reply instanceof RespError && HIDDEN.test(reply.message) ? reply.message : undefined;
      this.#hasFailed = error !== undefined;
      if (error !== undefined) this.#excuse(this.#excuseFor(command, error), `${command} got ${error}`);
    }
  }

  /** Describes the command for which the client has waited since `sinceMs` or longer, unless it may block. */
  waitSince(sinceMs: number): string | undefined {
    const [command] = this.#open;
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
    if (this.#hasLeft || (this.#circumstances.isShuttingDown && this.#open.length === 0)) return;
    const excuse = this.#isSubscriber ? "subscriber closed" : this.#pauseExcuse;
    this.#excuse(excuse, `it was disconnected, with the commands [${this.#open.join(" ")}] in flight`);
  }

  #excuseFor(command: string, error: string): string | undefined {
    if (LOST_WITH_WRITES.test(error)) return "read lost with its round";
    if (UNREPEATABLE.has(command) && error.startsWith("INDETERMINATE")) return "command cannot be repeated";
    if (REFUSED_IN_DOUBT.test(error)) return "write in doubt refused";
    if (this.#circumstances.hasSmallSessions && FORGOTTEN_IN_DOUBT.test(error)) return "small session limits reached";
    if (this.#circumstances.hasSmallSessions && WITHOUT_SESSION.test(error)) return "no session left";
    if (BEFORE_SESSIONS.test(error)) return "no sessions yet";
    const session = IN_OTHER_SHARD.exec(error)?.[1];
    if (session !== undefined && this.#circumstances.sessions.hasMovedApart(session, this.#sinceMs))
      return "slot has moved";
    return this.#pauseExcuse;
  }

  get #pauseExcuse(): string | undefined {
    const circumstances = this.#circumstances;
    const hasWaited = this.#open.length > 0 || this.#hasFailed;
    const sinceMs = hasWaited ? this.#sinceMs : circumstances.world.nowMs;
    const isOver = circumstances.world.nowMs - sinceMs >= circumstances.pauseMsMax || circumstances.hasExpired(sinceMs);
    return isOver ? "pause limit reached" : undefined;
  }

  #excuse(excuse: string | undefined, what: string): void {
    const { world } = this.#circumstances;
    const waitedMs = Math.round(world.nowMs - this.#sinceMs);
    if (excuse === undefined) throw new Violation(INVARIANT, `${this.#name} after ${waitedMs} ms: ${what}`);
    world.coverage.count(`proxy: ${excuse}`);
  }
}
