import { keySlot } from "@sherd/client";
import type { Random } from "@sherd/sim/world";
import { KEY_OPERATIONS_MAX, KEY_UNKNOWN_MAX, SLOT_UNKNOWN_MAX } from "../limits.ts";
import type { Recorder } from "./recorder.ts";

/** The kinds of data that a key can hold. The checkers have a model for each. */
const KEY_KINDS = ["register", "counter", "list", "slot"] as const;
type KeyKind = (typeof KEY_KINDS)[number];

/** An inclusive range of hash slots. */
export interface Slots {
  readonly from: number;
  readonly to: number;
}

export interface LiveKey {
  /** The name of the history: the key, or the hash tag of a group of keys. */
  readonly name: string;
  readonly kind: KeyKind;
  readonly shard: number;
  operations: number;
  unknown: number;
}

/** All clients favour one hot shard for this long, and then the next shard. */
const HOT_MS = 500;
const HOT_PROBABILITY = 0.6;

/** The keys in use: one of each kind per shard. A key is replaced before its history becomes too long to check. */
export class KeyPool {
  readonly #shards: readonly (readonly Slots[])[];
  readonly #live = new Map<string, LiveKey>();
  #made = 0;

  /** `shards` lists the slot ranges of each shard. */
  constructor(shards: readonly (readonly Slots[])[]) {
    this.#shards = shards;
  }

  get shardCount(): number {
    return this.#shards.length;
  }

  choose(random: Random, recorder: Recorder): LiveKey {
    const hot = Math.floor(recorder.nowMs / HOT_MS) % this.#shards.length;
    const shard = random.chance(HOT_PROBABILITY) ? hot : random.below(this.#shards.length);
    return this.live(shard, random.pick(KEY_KINDS));
  }

  live(shard: number, kind: KeyKind): LiveKey {
    const shardAndKind = `${shard} ${kind}`;
    let key = this.#live.get(shardAndKind);
    const unknownMax = kind === "slot" ? SLOT_UNKNOWN_MAX : KEY_UNKNOWN_MAX;
    if (key === undefined || key.operations >= KEY_OPERATIONS_MAX || key.unknown >= unknownMax) {
      key = { name: this.#nameIn(shard, kind), kind, shard, operations: 0, unknown: 0 };
      this.#live.set(shardAndKind, key);
    }
    return key;
  }

  #nameIn(shard: number, kind: KeyKind): string {
    const ranges = this.#shards[shard] as readonly Slots[];
    for (;;) {
      this.#made += 1;
      const name = kind === "slot" ? `{slot:${this.#made}}` : `${kind}:${this.#made}`;
      const slot = keySlot(new TextEncoder().encode(name));
      if (ranges.some(({ from, to }) => slot >= from && slot <= to)) return name;
    }
  }
}
