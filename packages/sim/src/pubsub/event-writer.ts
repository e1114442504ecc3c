import { concatBytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { areEventsPromised, ClientConnection, encode } from "../workload/index.ts";
import type { Random, World } from "../world/index.ts";
import { EVENT_KEY_PREFIX, type Ledger, type Message } from "./ledger.ts";

type Command = readonly [string, ...string[]];

const THINK_MS = [1, 60] as const;
const RETRY_MS = [20, 400] as const;
const TTL_MS = [1, 3_000] as const;
/** With misses, the loss of any link closes the subscribers, who then have little to prove. */
const MISSES_PROBABILITY = 0.25;

/** Turns notifications on, and causes events that each have a key of their own: by commands, transactions and expiry. */
export class EventWriter {
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #ledger: Ledger;
  readonly #random: Random;
  readonly #hasMisses: boolean;
  #connection: ClientConnection | undefined;
  #onReply: (reply: Reply | undefined) => void = () => {};
  #count = 0;
  #isPromised = false;
  #isStopped = false;

  constructor(world: World, hosts: readonly SimHost[], ledger: Ledger) {
    this.#world = world;
    this.#hosts = hosts;
    this.#ledger = ledger;
    this.#random = world.random.stream("event writer");
    this.#hasMisses = this.#random.chance(MISSES_PROBABILITY);
  }

  start(waitMs: readonly [number, number] = THINK_MS): void {
    this.#world.after(this.#random.between(...waitMs), () => {
      if (this.#isStopped) return;
      this.#connection ??= ClientConnection.openForApplication(
        this.#world,
        this.#random,
        this.#random.pick(this.#hosts),
        { onReply: (reply) => this.#onReply(reply), onBroken: () => this.#hangUp() },
      );
      if (this.#connection === undefined) this.start(RETRY_MS);
      else this.#next();
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  #hangUp(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#onReply(undefined);
  }

  #next(): void {
    this.#isPromised ||= areEventsPromised(this.#hosts);
    if (!this.#isPromised)
      return this.#send([["config", "set", "notify-keyspace-events", this.#hasMisses ? "KAm" : "KA"]], [], RETRY_MS);
    const kind = this.#random.pick(["command", "transaction", ...(this.#hasMisses ? ["miss"] : [])]);
    const [key, other] = [this.#newKey(), this.#newKey()];
    // A node may repeat a read.
    if (kind === "miss") return this.#send([["get", key]], [this.#event("keymiss", key, undefined, Infinity)]);
    const set = this.#event("set", key);
    const events = [set, this.#event("expire", key, set)];
    this.#event("expired", key);
    const write: Command = ["set", key, "1", "px", `${Math.ceil(this.#random.between(...TTL_MS))}`];
    if (kind === "command") return this.#send([write], events);
    const created = this.#event("set", other);
    events.push(created, this.#event("del", other, created));
    this.#send([["multi"], write, ["set", other, "1"], ["del", other], ["exec"]], events);
  }

  #newKey(): string {
    this.#count += 1;
    return `${EVENT_KEY_PREFIX}${this.#count}`;
  }

  #event(name: string, key: string, after?: Message, copiesMax = 1): Message {
    const [text, sentMs] = [`${name} ${key}`, this.#world.nowMs];
    const event = { text, sentMs, isEvent: true, after, copiesMax, isAcknowledged: false };
    this.#ledger.messages.set(text, event);
    return event;
  }

  #send(commands: readonly Command[], events: readonly Message[], waitMs: readonly [number, number] = THINK_MS): void {
    let left = commands.length;
    this.#onReply = (reply) => {
      left -= 1;
      if (reply !== undefined && left > 0) return;
      this.#onReply = () => {};
      const replies = reply?.type === "array" ? reply.items : [reply];
      if (replies.every((one) => one !== undefined && one.type !== "error"))
        for (const event of events) event.isAcknowledged = true;
      if (this.#random.chance(0.05)) this.#hangUp();
      this.start(waitMs);
    };
    this.#connection?.send(concatBytes(commands.map((command) => encode(command))));
  }
}
