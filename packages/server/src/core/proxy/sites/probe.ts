import { encodeCommand } from "@sherd/client/protocol";
import type { Network } from "../../env/index.ts";
import { type ConnectionState, type NodeView, VIEW_CONNECTIONS_MAX } from "../../execution/commands/index.ts";
import { PROBE_MS, ROUND_TRIP_MS } from "../timing.ts";
import { type Address, type Frame, isError, jsonOf, Link, type LinkHandler, lineOf } from "../wire/index.ts";

/** A view of the largest cluster is far smaller. */
const REPLY_BYTES_MAX = 4 * 1024 * 1024;
const TEXT_SHOWN_MAX = 200;

const CLOSE_TEXTS = {
  refused: "it refuses connections",
  failed: "it cannot be reached",
  ended: "it has closed the connection",
  malformed: "it does not speak the Redis protocol",
} as const;

export interface ConnectionCheck {
  /** Gets the connection's element of `NodeView.connections`. */
  onAnswer(answer: number): void;
}

export interface ProbeOwner {
  /** The version of the map whose topology is known, or -1. */
  readonly knownVersion: number;
  /** It rises whenever the earlier views are known to be outdated. */
  readonly epoch: number;
  /** Returns the current `ProxyReport`, as JSON. */
  readonly report: () => string;
  onView(probe: Probe, view: NodeView): void;
  onFailure(probe: Probe): void;
  onLoginRefused(login: Uint8Array, error: string): void;
}

/** A connection on which the proxy asks one node for its view, four times a second. */
export class Probe implements LinkHandler {
  /** The latest answer. */
  view: NodeView | undefined;
  /** Why the probe has ended. */
  failure: string | undefined;
  /** For how long a question has had no answer. */
  silentMs = 0;
  /** For how long the probe has been idle, or has been over. */
  idleMs = 0;
  /** The AUTH command that has succeeded or is in flight. */
  login: Uint8Array | undefined;
  readonly #owner: ProbeOwner;
  readonly #link: Link;
  #awaited: "login" | "view" | undefined;
  /** The checks for the next questions, by connection, and those of the question in flight. */
  readonly #checks: Map<string, ConnectionCheck> = new Map();
  #askedChecks: ConnectionCheck[] = [];
  /** The owner's epochs when the last question, and the last answered one, were sent. */
  #askedEpoch = -1;
  #viewEpoch = -1;
  #isHurried = false;

  constructor(network: Pick<Network, "dial">, address: Address, owner: ProbeOwner) {
    this.#owner = owner;
    this.#link = new Link(network, address, this);
    this.ask();
  }

  /** `elapsedMs` must leave out any time in which the proxy itself has stalled. */
  tick(elapsedMs: number): void {
    if (this.#awaited === undefined) this.idleMs += elapsedMs;
    else this.silentMs += elapsedMs;
    if (this.#link.bufferedBytes > REPLY_BYTES_MAX) this.onClose("malformed");
    const isUrgent = this.#checks.size > 0 || this.#isHurried || !this.isFresh;
    if (this.idleMs >= (isUrgent ? ROUND_TRIP_MS : PROBE_MS)) this.ask();
  }

  /** The view shows the effects of all administrative commands that the proxy has passed on to this node. */
  get isFresh(): boolean {
    return this.#viewEpoch === this.#owner.epoch;
  }

  get isLoggingIn(): boolean {
    return this.login !== undefined && this.#awaited !== undefined;
  }

  /** Asks the next question soon. */
  hurry(): void {
    this.#isHurried = true;
  }

  /** Asks soon whether the node works on a command of the connection. There is no answer if this node cannot tell. */
  check({ nodeId, connection }: ConnectionState, check: ConnectionCheck): void {
    if (this.failure === undefined && this.view?.nodeId === nodeId) this.#checks.set(connection, check);
  }

  /** Returns the argument that names the connections. */
  #takeChecks(): string {
    const names: string[] = [];
    this.#askedChecks = [];
    for (const [name, check] of this.#checks) {
      if (names.length === VIEW_CONNECTIONS_MAX) break;
      this.#checks.delete(name);
      names.push(name);
      this.#askedChecks.push(check);
    }
    return names.join(",");
  }

  /** Asks for a view now, unless a question is in flight. With `login`, it authenticates first. */
  ask(login?: Uint8Array): void {
    if (this.#awaited !== undefined || this.failure !== undefined) return;
    this.#awaited = login === undefined ? "view" : "login";
    this.idleMs = 0;
    this.#askedEpoch = this.#owner.epoch;
    this.#isHurried = false;
    if (login !== undefined) {
      this.login = login;
      this.#link.add(login);
    }
    // The first answer shows whether this is a node that can take a report.
    const rest = this.view === undefined ? [] : [this.#takeChecks(), this.#owner.report()];
    this.#link.add(encodeCommand(["SHERD.VIEW", `${this.#owner.knownVersion}`, ...rest]));
    this.#link.flush();
  }

  /** Ends the probe without telling its owner. */
  close(reason = "the probe has ended"): void {
    this.failure ??= reason;
    this.#awaited = undefined;
    this.#link.close();
  }

  onFrame(frame: Frame): void {
    if (this.#awaited === "login") {
      this.#awaited = "view";
      if (!isError(frame)) return;
      this.#owner.onLoginRefused(this.login as Uint8Array, lineOf(frame));
      this.login = undefined;
      return;
    }
    const view = viewIn(frame);
    if (view === undefined) return this.#fail(refusalText(frame));
    this.#awaited = undefined;
    this.silentMs = 0;
    this.view = view;
    this.#viewEpoch = this.#askedEpoch;
    for (const [at, answer] of (view.connections ?? []).entries()) this.#askedChecks[at]?.onAnswer(answer);
    this.#owner.onView(this, view);
  }

  onClose(reason: keyof typeof CLOSE_TEXTS): void {
    const advice =
      reason === "ended" && this.view === undefined
        ? " without a reply; check that both sides use TLS, or neither, and that the node trusts the proxy's certificate"
        : "";
    this.#fail(CLOSE_TEXTS[reason] + advice);
  }

  #fail(reason: string): void {
    this.close(reason);
    this.#owner.onFailure(this);
  }
}

/** Returns the reply to SHERD.VIEW, unless it is from a node that the proxy cannot use. */
export function viewIn(frame: Frame): NodeView | undefined {
  const view = jsonOf<NodeView>(frame);
  return view?.takesReports === true ? view : undefined;
}

function refusalText(frame: Frame): string {
  const text = lineOf(frame).slice(0, TEXT_SHOWN_MAX);
  // A server that does not know the command may check the password first.
  if (jsonOf(frame) !== undefined || /^(ERR unknown command|NOAUTH)/.test(text))
    return "it is not a node of sherd 0.10.0 or later; upgrade older nodes before their proxies (docs/guide/upgrade.md)";
  return isError(frame) ? `it replies: ${text}` : "it is not a node of sherd";
}
