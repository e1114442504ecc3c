import { latin1 } from "sherd/core/base";
import type { Engine } from "sherd/core/env";
import type { SimHost } from "../node/index.ts";
import type { Random } from "../world/index.ts";

/** See docs/formats/store.md and docs/formats/indexes.md. */
const CLASS_AT = 6;
const INDEX_BLOCK = 0x44;
const BLOCK_PROBABILITY = 0.01;
const ROOT_PROBABILITY = 0.3;

const isBlock = (key: Uint8Array): boolean => key[CLASS_AT] === INDEX_BLOCK;
const isOfRoot = (key: Uint8Array): boolean => latin1(key.subarray(CLASS_AT + 1)).startsWith("dead:");

/**
 * Flips a bit in one block or root row of each host's indexes, while it is read. The faults of disks hardly ever hit
 * these few rows. No key is lost, so the fault budget does not apply.
 */
export class IndexDamage {
  isOver = false;
  readonly #damaged: Set<SimHost> = new Set();

  constructor(hosts: readonly SimHost[], random: Random) {
    for (const host of hosts) {
      const spoil = <Value>(value: Value, probability: number): Value | Uint8Array => {
        if (this.isOver || this.#damaged.has(host) || !(value instanceof Uint8Array)) return value;
        if (probability === 0 || !random.chance(probability)) return value;
        this.#damaged.add(host);
        return value.with(0, (value[0] as number) ^ 1);
      };
      host.onEngine.push((engine) => spoilReads(engine, spoil));
    }
  }

  hasHit(host: SimHost): boolean {
    return this.#damaged.has(host);
  }
}

function spoilReads(engine: Engine, spoil: <Value>(value: Value, probability: number) => Value | Uint8Array): void {
  const [getMany, range] = [engine.getMany.bind(engine), engine.range.bind(engine)];
  engine.getMany = (keys, done, bytesMax) => {
    const probabilities = keys.map((key) => (isBlock(key) ? BLOCK_PROBABILITY : 0));
    const onValues: typeof done = (values, ...rest) =>
      done(
        values.map((value, at) => spoil(value, probabilities[at] ?? 0)),
        ...rest,
      );
    getMany(keys, onValues, bytesMax);
  };
  engine.range = (options, done) =>
    range(options, (result) => {
      const probabilityOf = (key: Uint8Array): number => (options.values && isOfRoot(key) ? ROOT_PROBABILITY : 0);
      done({ ...result, rows: result.rows.map(([key, value]) => [key, spoil(value, probabilityOf(key))]) });
    });
}
