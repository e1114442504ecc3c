import { keySlot, parseClusterSlots, type RespValue, SLOT_COUNT } from "@sherd/client";
import { smallValue } from "../../../core/execution/commands/index.ts";
import { SLOT_MAP_AGE_MS_MAX } from "../limits.ts";
import { type Command, listOf, SHERD_HELLO } from "./replies.ts";
import { keyInSlot } from "./slot-keys.ts";
import type { Store } from "./store.ts";

/**
 * Sends one of sherd's commands for many keys, once for each shard. The slot map only affects the speed: the nodes
 * forward a command to the right leader, or to the coordinator if its keys are no longer in one shard.
 */
export class ShardBatches {
  /** False once the store has refused the command, for example because of an ACL. */
  isAvailable: boolean;
  readonly #store: Store;
  /** The number of each slot's range in the slot map. */
  readonly #ranges = new Uint16Array(SLOT_COUNT);
  #fetch: Promise<void> | undefined;
  #fetchedAtMs = Number.NEGATIVE_INFINITY;

  constructor(store: Store) {
    this.#store = store;
    this.isAvailable = store.topology.kind === "sherd";
  }

  /** Returns the items of each command. */
  async split<Item>(items: readonly Item[], keyOf: (item: Item) => Uint8Array): Promise<Item[][]> {
    if (items.length === 0) return [];
    if (performance.now() - this.#fetchedAtMs > SLOT_MAP_AGE_MS_MAX) this.#fetch = this.#fetchRanges();
    await this.#fetch;
    return groupsOf(items, smallValue.KEYS_MAX, (item) => this.#ranges[keySlot(keyOf(item))] as number);
  }

  async #fetchRanges(): Promise<void> {
    this.#fetchedAtMs = performance.now();
    const [, slots = null] = await this.#store.pipeline(keyInSlot(0), [SHERD_HELLO, ["CLUSTER", "SLOTS"]]);
    const ranges = parseClusterSlots(slots, "");
    if (typeof ranges === "string") this.isAvailable = false;
    else for (const [at, { from, to }] of ranges.entries()) this.#ranges.fill(at, from, to + 1);
  }

  /**
   * Returns a reply for each key, or none at all after a refusal. The caller then uses a command for each key, which
   * either works or gives an error that names the key.
   */
  async send(keys: readonly Uint8Array[], command: Command, onSend?: () => void): Promise<readonly RespValue[]> {
    if (!this.isAvailable || keys.length === 0) return [];
    const replies = listOf(await this.#store.callForwarding(keys[0] as Uint8Array, command, onSend));
    if (replies.length === keys.length) return replies;
    this.isAvailable = false;
    return [];
  }
}

/** Splits the items into groups of at most `sizeMax` with the same number, and keeps their order. */
export function groupsOf<Item>(items: readonly Item[], sizeMax: number, numberOf: (item: Item) => number): Item[][] {
  const open = new Map<number, Item[]>();
  const groups: Item[][] = [];
  for (const item of items) {
    const number = numberOf(item);
    let group = open.get(number);
    if (group === undefined || group.length >= sizeMax) {
      group = [];
      open.set(number, group);
      groups.push(group);
    }
    group.push(item);
  }
  return groups;
}
