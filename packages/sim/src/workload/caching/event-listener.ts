import type { Reply } from "sherd/core/execution/commands";
import { clusterSettingsOf } from "sherd/core/replication/cluster";
import { Violation } from "../../world/index.ts";
import { type Command, type Counters, DATABASE, PREFIX } from "./counters.ts";
import { PushClient, textOf } from "./push-client.ts";

const CHANNEL = `__keyspace@${DATABASE}__:`;
const CHECK_MS = 250;
/** Without faults, a counter has had its last write, and the events have arrived, this long after its first use. */
const COMPLETE_MS = 3_000;

/**
 * Turns all notifications on, so that every workload of the run records events, and counts those of the counters. None
 * may come twice from one node, whatever the faults, and without faults none may be missing. Another node may receive the
 * same event later, after the client has reconnected to it.
 */
export class EventListener extends PushClient {
  readonly #heard: Map<string, { new: number; incrby: number }> = new Map();
  #isSubscribed = false;
  /** Since when the client has been subscribed and all nodes have had the setting. */
  #sinceMs = Number.POSITIVE_INFINITY;

  constructor(counters: Counters, isFaultFree: boolean) {
    super("listener", counters);
    if (isFaultFree) this.#check();
  }

  protected setUp(): readonly Command[] {
    return [
      // This fails until the cluster is at format level 3, where CONFIG SET would succeed without effect.
      ["client", "tracking", "on", "optin"],
      ["client", "tracking", "off"],
      ["config", "set", "notify-keyspace-events", "KAmn"],
      ["psubscribe", `${CHANNEL}${PREFIX}*`],
    ];
  }

  protected onReady(): void {
    this.#isSubscribed = true;
  }

  protected onClosed(): void {
    this.#isSubscribed = false;
    this.#sinceMs = Number.POSITIVE_INFINITY;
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
