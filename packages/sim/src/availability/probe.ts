import { SLOT_COUNT, type Slot } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { clusterSettingsOf } from "sherd/core/replication/cluster";
import type { SimHost } from "../node/index.ts";
import { ClientConnection, encode, slotOf } from "../workload/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";

const keysBySlot: (string | undefined)[] = Array.from({ length: SLOT_COUNT });
let keysTried = 0;

/** Returns a key in the slot that no other client uses. */
function keyIn(slot: Slot): string {
  for (; keysBySlot[slot] === undefined; keysTried += 1) {
    const key = `availability:${keysTried}`;
    keysBySlot[slotOf(key)] ??= key;
  }
  return keysBySlot[slot];
}

/**
 * A client of one host with one write at a time. The write is `SET ... XX` of a key that never exists. It takes the
 * whole path of a write, through the limits and the log, and changes nothing.
 */
export class Probe {
  readonly host: SimHost;
  /** When the write in flight was sent. */
  sentMs: number | undefined;
  lastError: string | undefined;
  readonly #world: World;
  readonly #random: Random;
  readonly #onServed: () => void;
  #connection: ClientConnection | undefined;

  constructor(world: World, random: Random, host: SimHost, onServed: () => void) {
    this.#world = world;
    this.#random = random;
    this.host = host;
    this.#onServed = onServed;
  }

  /** Does nothing while the node accepts no connections. */
  send(slot: Slot): void {
    this.#connection ??= ClientConnection.open(this.#world, this.#random, this.host, false, {
      onReply: (reply) => this.#onReply(reply),
      onBroken: () => this.hangUp(),
    });
    if (this.#connection === undefined) return;
    this.sentMs = this.#world.nowMs;
    this.#connection.send(encode(["set", keyIn(slot), "", "xx"]));
  }

  hangUp(): void {
    if (this.#connection?.broken === false) this.#connection.close();
    this.#connection = undefined;
    this.sentMs = undefined;
  }

  #onReply(reply: Reply): void {
    this.sentMs = undefined;
    const { node } = this.host;
    // Above its ceiling, a shard's answer to this write is OOM.
    const hasCeiling = node !== undefined && clusterSettingsOf(node.map).maxDataSize > 0;
    if (reply.type === "nil" || (reply.type === "error" && reply.kind === "OOM" && hasCeiling)) {
      this.lastError = undefined;
      return this.#onServed();
    }
    if (reply.type !== "error") throw new Violation("replies match their commands", `SET XX: ${JSON.stringify(reply)}`);
    this.lastError = `${reply.kind} ${reply.text}`;
  }
}
