import { encodeCommand } from "@sherd/client/protocol";
import { assert, coverageProbe, type RateLimitedLog, REQUEST_MS_MAX, type Slot } from "../../base/index.ts";
import type { ProxyEnv } from "../options.ts";
import { HEDGE_AFTER_MS, RETRY_MS } from "../timing.ts";
import {
  type Address,
  errorKindOf,
  type Frame,
  isError,
  isFullNode,
  isOwnError,
  isRetryable,
  lineOf,
} from "../wire/index.ts";
import type { Inquiry } from "./inquiry.ts";
import { viewIn } from "./probe.ts";
import type { Session } from "./session-pool.ts";
import { SideRequest } from "./side-request.ts";
import type { Sites } from "./sites.ts";
import type { Target } from "./target.ts";

/** With this many writes to cancel, no further write starts. A shard has no more sessions than this. */
const PENDING_MAX = 50_000;
const WRITES_PER_REQUEST_MAX = 256;
/** Each request takes a file descriptor. */
const REQUESTS_MAX = 8;
/** While all logins are denied, one waiting client gives up this often. It may then reconnect with a login that works. */
const DENIED_MS_MAX = 2_000;

/** A write in doubt that nobody repeats any more. */
export interface Cancellation {
  /** Its last sequence number is the write's. */
  readonly session: Session;
  readonly slot: Slot;
  /** It is defined if a client waits for the write's outcome. */
  readonly inquiry?: Inquiry | undefined;
  /** The write has run, or never will. */
  onDone(): void;
}

/** The cancellations of one shard, which must not wait for a shard without a quorum. */
interface Queue {
  /** A write goes on to `close` if the reply to SHERD.CANCELSLOT may be a refusal. */
  readonly steps: Map<Cancellation, "cancel" | "close">;
  request: SideRequest | undefined;
  /** `Sites.route` when the request was sent. */
  route: Target | undefined;
  /** The number of requests in a row that have achieved nothing. The timeout doubles with each. */
  failures: number;
  /** The number of requests in a row that a full node has refused. */
  refusals: number;
  /** The number of requests whose login was denied. Each passes the turn to another login. */
  denials: number;
  dueMs: number;
}

const inTurn = <T>(items: readonly T[], turn: number): T => items[turn % items.length] as T;
const isDenial = (reply: Frame): boolean => ["NOAUTH", "NOPERM"].includes(errorKindOf(reply) ?? "");
const isTransient = (reply: Frame): boolean => isRetryable(reply, false) || errorKindOf(reply) === "INDETERMINATE";

/**
 * Makes sure that writes in doubt cannot run later. It uses up the write's sequence number, and so waits for an attempt
 * that the coordinator has prepared, which closing the session would not stop. It tries for as long as the site is used.
 */
export class Cancellations {
  size = 0;
  readonly #env: ProxyEnv;
  readonly #log: RateLimitedLog;
  readonly #sites: Sites;
  readonly #queues: Map<number, Queue> = new Map();
  #login: Uint8Array | undefined;
  /** The number of logins that have been offered since a node has refused `#login`. It is undefined while none has. */
  #offers: number | undefined;
  /** Since when requests have been denied, without a success or a client that has given up. */
  #deniedSinceMs: number | undefined;

  constructor(env: ProxyEnv, log: RateLimitedLog, sites: Sites) {
    this.#env = env;
    this.#log = log;
    this.#sites = sites;
  }

  get isFull(): boolean {
    return this.size >= PENDING_MAX;
  }

  /** `login` is the AUTH command that is tried first. */
  add(write: Cancellation, login: Uint8Array | undefined): void {
    assert(write.session.owner === write, "a cancellation owns its session");
    const shard = write.session.pool.shardOf(write.slot);
    const queue = this.#queues.get(shard) ?? {
      steps: new Map(),
      request: undefined,
      route: undefined,
      failures: 0,
      refusals: 0,
      denials: 0,
      dueMs: 0,
    };
    this.#queues.set(shard, queue);
    queue.steps.set(write, "cancel");
    this.size += 1;
    this.#login = login;
  }

  /** The writer's password may have changed, so waiting clients offer theirs. Each has the same chance to be tried. */
  offerLogin(login: Uint8Array | undefined): void {
    if (this.#offers === undefined) return;
    this.#offers += 1;
    if (this.#env.random32() % this.#offers === 0) this.#login = login;
  }

  /** Whether the calling client should stop waiting for its inquiry. It then must. */
  takeTurnToGiveUp(): boolean {
    const nowMs = this.#env.monotonicMs();
    if (this.#deniedSinceMs === undefined || nowMs - this.#deniedSinceMs < DENIED_MS_MAX) return false;
    this.#deniedSinceMs = undefined;
    return true;
  }

  tick(elapsedMs: number): void {
    if (this.#queues.size === 0) return;
    const { route } = this.#sites;
    let requests = 0;
    for (const [shard, queue] of this.#queues) {
      queue.request?.tick(elapsedMs);
      if (queue.route !== route) queue.request?.close();
      if (queue.request?.isDone === false) requests += 1;
      else if (queue.steps.size === 0) this.#queues.delete(shard);
    }
    if (route === undefined) return;
    const nowMs = this.#env.monotonicMs();
    const due = [...this.#queues.values()].filter(({ request, dueMs }) => request?.isDone !== false && dueMs <= nowMs);
    due.sort((left, right) => left.dueMs - right.dueMs);
    for (const queue of due.slice(0, REQUESTS_MAX - requests)) this.#send(queue, route);
  }

  close(): void {
    for (const { request } of this.#queues.values()) request?.close();
  }

  #send(queue: Queue, route: Target): void {
    const { site } = route;
    const writes = new Map<Cancellation, Uint8Array[]>();
    for (const [write, step] of queue.steps) {
      const { session, slot, inquiry } = write;
      const words = ["SHERD.CANCELSLOT", `${slot}`, session.id, `${session.sequence}`];
      // A write at a former site cannot overwrite anything here.
      if (session.pool !== site.sessions) this.#finish(queue, write, false);
      else if (step === "close") writes.set(write, session.pool.commandsToCloseCopies(session, slot));
      else writes.set(write, inquiry?.commandsFor(words) ?? [encodeCommand(words)]);
      if (writes.size === WRITES_PER_REQUEST_MAX) break;
    }
    if (writes.size === 0) return;
    const address = this.#addressFor(queue, route);
    const login = inTurn([...new Set([this.#login, ...site.logins])], queue.denials);
    const opening = [encodeCommand(["SHERD.VIEW", `${site.knownVersion}`]), ...(login ? [login] : [])];
    const timeoutMs = Math.min(HEDGE_AFTER_MS * 2 ** queue.failures, REQUEST_MS_MAX);
    queue.route = route;
    queue.request = new SideRequest(site.network, address, [opening, ...writes.values()].flat(), timeoutMs, (all) => {
      const view = all[0] && viewIn(all[0]);
      const replies = view !== undefined && site.accepts(view) ? all.slice(opening.length) : [];
      if (replies.some(isDenial)) queue.denials += 1;
      let hasProgress = false;
      for (const [write, commands] of writes) {
        // The connection has ended before the replies for this write and all later ones.
        if (replies.length < commands.length) break;
        if (this.#judge(queue, write, replies.splice(0, commands.length))) hasProgress = true;
      }
      queue.refusals = all[0] !== undefined && isFullNode(all[0]) ? queue.refusals + 1 : 0;
      // A refusal comes at once, so it is no reason for a longer timeout.
      if (queue.refusals === 0) queue.failures = hasProgress ? 0 : queue.failures + 1;
      queue.dueMs = this.#env.monotonicMs() + (hasProgress ? 0 : RETRY_MS);
    });
  }

  #addressFor({ failures, refusals }: Queue, route: Target): Address {
    // After a refusal by a full node, all nodes are tried in turn.
    if (refusals > 0) return inTurn([...route.site.addresses.values()], failures + refusals);
    // The proxy's node is the likely cause of the doubt, so the attempts alternate, and begin with another node.
    const other = this.#sites.alternativeTo(route, true) ?? route;
    const isOnDetour = route !== this.#sites.target;
    return inTurn(isOnDetour ? [route, other] : [other, route], failures).peer.address;
  }

  /** Returns whether the write has completed a step. */
  #judge(queue: Queue, write: Cancellation, replies: readonly Frame[]): boolean {
    const isCancel = queue.steps.get(write) === "cancel";
    const error = replies.find((reply) => isError(reply) && !(isCancel && isOwnError(reply)));
    if (error === undefined) {
      // If the write has run, this is its stored reply.
      const reply = replies.at(-1) as Frame;
      this.#offers = undefined;
      if (isCancel && write.inquiry?.onReply(reply) === false) return true;
      coverageProbe("proxy: write in doubt cancelled");
      if (isCancel) write.session.pool.onReply(write.session, reply.length);
      this.#finish(queue, write, isCancel);
      return true;
    }
    if (isTransient(error)) return false;
    if (isDenial(error)) {
      this.#offers = 0;
      this.#deniedSinceMs ??= this.#env.monotonicMs();
    } else if (isCancel) {
      write.inquiry?.onReply(error);
      queue.steps.set(write, "close");
      return true;
    }
    const message = "a write in doubt cannot be cancelled yet, so later writes on its keys wait";
    this.#log.log(this.#env.monotonicMs(), "warn", "cancel", message, { error: lineOf(error) });
    return false;
  }

  #finish(queue: Queue, write: Cancellation, isSessionUsable: boolean): void {
    const { session } = write;
    queue.steps.delete(write);
    this.size -= 1;
    this.#deniedSinceMs = undefined;
    if (write.inquiry !== undefined) write.inquiry.isDone = true;
    if (isSessionUsable) session.pool.giveBack(session, write, this.#env.monotonicMs());
    else session.pool.retire(session, write);
    write.onDone();
  }
}
