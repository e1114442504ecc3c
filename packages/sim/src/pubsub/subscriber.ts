import { concatBytes, latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { ClientConnection, encode, MISSES_NO_EVENT } from "../workload/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { CHANNEL, EVENT_KEY_PREFIX, type Ledger, type Message } from "./ledger.ts";

const MISSES_NOTHING = "a connected subscriber misses no acknowledged message";

const RETRY_MS = [20, 400] as const;
const COMMANDS = [["ping"], ["subscribe", "other"], ["unsubscribe", "other"]];

const KEYSPACE = "__keyspace@0__:";

export type SubscriberKind = "plain" | "active" | "of events";

const textOf = (reply: Reply | undefined): string => (reply?.type === "bulk" ? latin1(reply.bytes) : "");

/**
 * Stays with one host or its proxy, and subscribes again whenever its connection ends. An active subscriber uses a
 * pattern, and sends commands while messages arrive, so that it catches up with its node's backlog of deliveries.
 * Only a subscriber of events gets keyspace notifications too.
 */
export class Subscriber {
  readonly #world: World;
  readonly #host: SimHost;
  readonly #ledger: Ledger;
  readonly #random: Random;
  readonly #isActive: boolean;
  readonly #hasEvents: boolean;
  #connection: ClientConnection | undefined;
  /** When the present connection's subscriptions were confirmed. */
  #sinceMs = Number.POSITIVE_INFINITY;
  readonly #copies = new Map<Message, number>();
  /** The missing messages that a later one has overtaken. The connection must end without them, unless a failure has delayed them. */
  readonly #overtakenBy = new Map<Message, Message>();

  constructor(world: World, host: SimHost, ledger: Ledger, kind: SubscriberKind) {
    this.#isActive = kind === "active";
    this.#hasEvents = kind === "of events";
    this.#world = world;
    this.#host = host;
    this.#ledger = ledger;
    this.#random = world.random.stream(`${kind} subscriber ${host.name}`);
  }

  start(): void {
    this.#world.after(this.#random.between(...RETRY_MS), () => this.#connect());
  }

  /** The acknowledged messages that the present connection is still owed. */
  get missing(): Message[] {
    return [...this.#ledger.messages.values()].filter((message) => this.#lacks(message));
  }

  check(): void {
    const [first, ...more] = this.missing;
    if (first !== undefined) throw this.#violation(first, `and ${more.length} more`);
  }

  #lacks(message: Message): boolean {
    if (message.isEvent === true && !this.#hasEvents) return false;
    return message.sentMs > this.#sinceMs && message.isAcknowledged && !this.#copies.has(message);
  }

  #violation({ text, isEvent }: Message, what: string): Violation {
    return new Violation(
      isEvent === true ? MISSES_NO_EVENT : MISSES_NOTHING,
      `the subscriber on ${this.#host.name} since ${this.#sinceMs} ms lacks ${text} ${what}`,
    );
  }

  /** The manual promises the order of a PUBLISH and a script's message only if no node or link fails. */
  #mayOvertake({ publishingHost }: Message, { sentMs }: Message): boolean {
    const host = this.#connection?.isProxied === true ? undefined : this.#host.name;
    const publisher = publishingHost?.name;
    if (host !== undefined && host === publisher) return false;
    const incident = {
      anomaly: "PUBLISH overtaken",
      host,
      publisher,
      fromMs: sentMs,
      untilMs: this.#world.nowMs,
    } as const;
    return this.#host.referee?.verdictOn(incident).isAllowed === true;
  }

  #connect(): void {
    const onEnd = (): void => {
      if (this.#connection === connection) this.#reconnect();
    };
    const connection = ClientConnection.openForApplication(this.#world, this.#random, this.#host, {
      onReply: (reply) => {
        if (this.#connection === connection) this.#onReply(reply);
      },
      onBroken: onEnd,
      onClosed: onEnd,
      onDestroyed: () => {
        this.#world.coverage.count("subscriber closed by its node");
        this.#world.after(0, onEnd);
      },
    });
    this.#connection = connection;
    if (connection === undefined) return this.start();
    const first = this.#isActive ? ["psubscribe", `${CHANNEL}*`] : ["subscribe", CHANNEL];
    const events = this.#hasEvents ? [["psubscribe", `${KEYSPACE}${EVENT_KEY_PREFIX}*`]] : [];
    connection.send(concatBytes([first, ...events, ["ssubscribe", CHANNEL]].map((command) => encode(command))));
  }

  #reconnect(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#sinceMs = Number.POSITIVE_INFINITY;
    this.#copies.clear();
    this.#overtakenBy.clear();
    this.start();
  }

  #onReply(reply: Reply): void {
    if (reply.type !== "array") return this.#reconnect();
    const { nowMs, coverage } = this.#world;
    const [kind, channel, payload] = [textOf(reply.items[0]), textOf(reply.items.at(-2)), textOf(reply.items.at(-1))];
    const text = channel.startsWith(KEYSPACE) ? `${payload} ${channel.slice(KEYSPACE.length)}` : payload;
    const isProxied = this.#connection?.isProxied === true;
    if (kind === "ssubscribe") this.#sinceMs = nowMs;
    if (kind !== "message" && kind !== "smessage" && kind !== "pmessage") return;
    if (this.#isActive && this.#random.chance(0.5)) this.#connection?.send(encode(this.#random.pick(COMMANDS)));
    const message = this.#ledger.messages.get(text);
    if (message === undefined) throw new Violation("a notification reports a write", `nothing has caused ${text}`);
    if (message.isEvent === true) message.isAcknowledged = true;
    const copies = (this.#copies.get(message) ?? 0) + 1;
    this.#copies.set(message, copies);
    coverage.count("message delivered");
    if (copies > message.copiesMax)
      throw new Violation(
        "a message arrives at most once",
        `${text} has arrived ${copies} times on ${this.#host.name}`,
      );
    const { after, afterOtherSource } = message;
    if (after !== undefined && this.#lacks(after)) throw this.#violation(after, `although it has the later ${text}`);
    const later = this.#overtakenBy.get(message);
    if (later !== undefined && !this.#mayOvertake(later, message))
      throw this.#violation(message, `until after ${later.text}, which it came before`);
    if (afterOtherSource === undefined || this.#copies.has(afterOtherSource)) return;
    const isLocal = !isProxied && message.publishingHost === this.#host;
    if (isLocal || this.#lacks(afterOtherSource)) this.#overtakenBy.set(afterOtherSource, message);
  }
}
