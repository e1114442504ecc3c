import type { Reply } from "sherd/core/execution/commands";
import { clusterSettingsOf } from "sherd/core/replication/cluster";
import { Violation } from "../../world/index.ts";
import { type Command, type Counters, DATABASE, PREFIX } from "./counters.ts";
import { areEventsPromised, MISSES_NO_EVENT } from "./event-promise.ts";
import { PushClient, textOf } from "./push-client.ts";

const CHANNEL = `__keyspace@${DATABASE}__:`;
const CHECK_MS = 250;
/** Without faults, a counter has had its last write, and the events have arrived, this long after its first use. */
const COMPLETE_MS = 3_000;
/** After the faults, a node has this long to deliver an event or to close the connection. */
const SETTLING_MS = 20_000;

/**
 * Turns all notifications on, so that every workload of the run records events, and counts those of the counters. None
 * may come twice from one node, and none may be missing on a connection that stays open, whatever the faults. Another node
 * may receive the same event later, after the client has reconnected to it.
 */
export class EventListener extends PushClient {
  protected override readonly isSubscriber: boolean = true;
  readonly #heard: Map<string, { new: number; incrby: number }> = new Map();
  #isSubscribed = false;
  /** Since when the client has been subscribed and all nodes have had the setting. */
  #sinceMs = Number.POSITIVE_INFINITY;
  /** Like `#sinceMs`, but it also needs the format level of the promise, and allows for nodes that are down. */
  #promisedMs = Number.POSITIVE_INFINITY;
  /** With misses, the loss of any link closes the connection. */
  readonly #setting: string = this.random.pick(["KAmn", "KAn"]);

  constructor(counters: Counters, isFaultFree: boolean) {
    super("listener", counters);
    if (isFaultFree) this.#check();
    this.#watchPromise();
  }

  /** Call this after the faults. */
  finish(): void {
    const { world } = this.counters;
    const untilMs = world.nowMs + SETTLING_MS;
    while (world.nowMs < untilMs && this.#firstMissing() !== undefined) world.runFor(CHECK_MS);
    const missing = this.#firstMissing();
    if (missing !== undefined)
      throw new Violation(MISSES_NO_EVENT, `the listener on ${this.hostName} lacks ${missing}`);
  }

  #firstMissing(): string | undefined {
    for (const [key, { createdMs, acknowledged }] of this.counters.all) {
      const events = this.#heard.get(this.#atHost(key))?.incrby ?? 0;
      if (createdMs > this.#promisedMs && events < acknowledged) return `${acknowledged - events} events of ${key}`;
    }
    return undefined;
  }

  #watchPromise(): void {
    const { world, hosts } = this.counters;
    world.after(CHECK_MS, () => this.#watchPromise());
    if (this.#isSubscribed && this.#promisedMs > world.nowMs && areEventsPromised(hosts))
      this.#promisedMs = world.nowMs;
  }

  protected setUp(): readonly Command[] {
    return [
      ["config", "set", "notify-keyspace-events", this.#setting],
      ["psubscribe", `${CHANNEL}${PREFIX}*`],
    ];
  }

  protected onReady(): void {
    this.#isSubscribed = true;
  }

  protected onClosed(): void {
    this.#isSubscribed = false;
    this.#sinceMs = Number.POSITIVE_INFINITY;
    this.#promisedMs = Number.POSITIVE_INFINITY;
  }

  protected onPush([kind, , channel, message]: readonly Reply[]): void {
    // Tracking is on for a moment during the setup, and a change of the node's links then invalidates all keys.
    if (!this.#isSubscribed && textOf(kind) === "invalidate") return;
    const [key, event] = [textOf(channel).slice(CHANNEL.length), textOf(message)];
    if (event === "keymiss") return;
    const heard = this.#heard.get(this.#atHost(key)) ?? { new: 0, incrby: 0 };
    this.#heard.set(this.#atHost(key), heard);
    this.counters.world.coverage.count("keyspace notification");
    if (event === "new" || event === "incrby") heard[event] += 1;
    else throw new Violation("a notification reports a write", `${key} had the event ${event}`);
    const { sent } = this.counters.of(key);
    if (heard.new <= 1 && heard.incrby <= sent) return;
    throw new Violation("a notification reports a write", `${key} had ${sent} writes, and ${JSON.stringify(heard)}`);
  }

  #atHost(key: string): string {
    return `${this.hostName} ${key}`;
  }

  #check(): void {
    const { world, hosts, all } = this.counters;
    world.after(CHECK_MS, () => this.#check());
    const isOn = hosts.every(
      ({ node }) => node !== undefined && clusterSettingsOf(node.map).notifyKeyspaceEvents !== "",
    );
    this.#sinceMs = isOn && this.#isSubscribed ? Math.min(this.#sinceMs, world.nowMs) : Number.POSITIVE_INFINITY;
    for (const [key, { createdMs, acknowledged }] of all) {
      if (createdMs <= this.#sinceMs || world.nowMs - createdMs < COMPLETE_MS) continue;
      const events = this.#heard.get(this.#atHost(key))?.incrby ?? 0;
      if (events >= acknowledged) continue;
      throw new Violation(
        "without faults, every write is notified",
        `${key} is ${acknowledged}, after ${events} events`,
      );
    }
  }
}
