/** The workload that publishes in all ways, with subscribers on each host. Alone, it also causes keyspace events. */

import type { Stage, Workload } from "../stage.ts";
import { EventWriter } from "./event-writer.ts";
import type { Ledger, Message } from "./ledger.ts";
import { Publisher } from "./publisher.ts";
import { Subscriber, type SubscriberKind } from "./subscriber.ts";

/** After the faults, a node has this long to deliver a message or to close its subscribers. It allows for slow clocks. */
const SETTLING_MS = 20_000;
const CHECK_MS = 250;
/** As the only workload, it publishes for this long. */
const ALONE_MS = 15_000;

export class PubSubWorkload implements Workload, Ledger {
  readonly favouriteSlot = undefined;
  readonly messages: Map<string, Message> = new Map();
  readonly #stage: Stage;
  readonly #publishers: readonly (Publisher | EventWriter)[];
  readonly #subscribers: readonly Subscriber[];

  constructor(stage: Stage) {
    const { world, hosts, profile } = stage;
    this.#stage = stage;
    const isAlone = profile.pubsub === "alone";
    const names = isAlone ? ["p1", "p2", "p3", "p4"] : ["p1"];
    const proxied = hosts.filter(({ proxy }) => proxy !== undefined);
    this.#publishers = [
      ...names.map((name) => new Publisher(name, world, hosts, this)),
      ...(proxied.length > 0 ? [new Publisher("proxied", world, proxied, this, true)] : []),
      ...(isAlone ? [new EventWriter(world, hosts, this)] : []),
    ];
    const kinds: readonly SubscriberKind[] = isAlone ? ["plain", "active", "of events"] : ["plain", "active"];
    this.#subscribers = hosts.flatMap((host) => kinds.map((kind) => new Subscriber(world, host, this, kind)));
  }

  get hasDoneEnough(): boolean {
    return this.#stage.profile.pubsub !== "alone" || this.#stage.world.nowMs >= ALONE_MS;
  }

  start(): void {
    for (const client of [...this.#subscribers, ...this.#publishers]) client.start();
  }

  stop(): void {
    for (const publisher of this.#publishers) publisher.stop();
  }

  finish(): void {
    const { world } = this.#stage;
    const untilMs = world.nowMs + SETTLING_MS;
    while (world.nowMs < untilMs && this.#subscribers.some(({ missing }) => missing.length > 0)) world.runFor(CHECK_MS);
    for (const subscriber of this.#subscribers) subscriber.check();
    for (const { isAcknowledged, isEvent } of this.messages.values())
      if (isAcknowledged) world.coverage.count(`promised ${isEvent === true ? "event" : "message"} acknowledged`);
  }

  check(): void {}
}
