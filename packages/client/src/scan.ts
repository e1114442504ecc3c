import { sendToAnyNode } from "./any-node.ts";
import { bytesOf, type Key, textOf } from "./arguments.ts";
import { OptionNames } from "./options.ts";
import { keySlot, type RespValue } from "./protocol/index.ts";
import type { CallOptions, Requests } from "./requests.ts";

/** Options of `Client.scan`. `timeoutMs` applies to each SCAN request. */
export interface ScanOptions extends CallOptions {
  /** Returns only the keys that start with this prefix. The prefix is literal, not a pattern. */
  readonly prefix?: Key;
  /** The `cursor` of an earlier scan. The new scan resumes after the last key that the earlier one returned. */
  readonly cursor?: string;
  /** The approximate number of keys to fetch per request (SCAN's COUNT). The default is 1,000. */
  readonly pageKeys?: number;
}

export const SCAN_OPTIONS: OptionNames<ScanOptions> = new OptionNames<ScanOptions>("ScanOptions", {
  prefix: true,
  cursor: true,
  pageKeys: true,
  timeoutMs: true,
  signal: true,
});

const SCAN_COUNT_DEFAULT = 1_000;
/** Characters that must be escaped in a glob pattern. */
const GLOB_SPECIAL = /[*?[\]\\^]/g;

/**
 * An async iterator over the keys of the whole cluster. A key that exists for the whole scan is returned exactly once,
 * even if leaders change. A key that is created or deleted during the scan may or may not be returned.
 *
 * @example
 * ```ts
 * const scan = client.scan({ prefix: "user:" });
 * for await (const key of scan) if (key === "user:7") break;
 * const rest = client.scan({ prefix: "user:", cursor: scan.cursor });
 * ```
 */
export class Scan implements AsyncIterable<string> {
  readonly #requests: Requests;
  readonly #options: ScanOptions;
  /** The cursor of the SCAN request whose reply contains `#lastKey`. */
  #serverCursor: string;
  #lastKey: Uint8Array | undefined;

  constructor(requests: Requests, options: ScanOptions) {
    this.#requests = requests;
    this.#options = options;
    const [serverCursor = "0", last] = (options.cursor ?? "0").split(":");
    if (!/^\d+$/.test(serverCursor))
      throw new RangeError(`${JSON.stringify(options.cursor)} is not a valid scan cursor.`);
    this.#serverCursor = serverCursor;
    this.#lastKey = last === undefined ? undefined : Buffer.from(last, "base64url");
  }

  /** The position after the last returned key. Another scan, even in another process, can resume from it. */
  get cursor(): string {
    return this.#lastKey === undefined
      ? this.#serverCursor
      : `${this.#serverCursor}:${Buffer.from(this.#lastKey).toString("base64url")}`;
  }

  /** Iterates over the keys, decoded as UTF-8. */
  async *[Symbol.asyncIterator](): AsyncGenerator<string, void, void> {
    for await (const key of this.bytes()) yield textOf(key);
  }

  /**
   * Iterates over the keys as bytes, for keys that are not UTF-8.
   *
   * @example
   * ```ts
   * for await (const key of client.scan().bytes()) await client.delete(key);
   * ```
   */
  async *bytes(): AsyncGenerator<Uint8Array, void, void> {
    const { prefix, pageKeys = SCAN_COUNT_DEFAULT } = this.#options;
    const match = prefix === undefined ? [] : ["MATCH", patternOf(bytesOf(prefix))];
    for (;;) {
      const args = ["SCAN", this.#serverCursor, "COUNT", String(pageKeys), ...match];
      const request = { args, retrySafe: true, wholeCluster: true };
      const [next, keys] = (await sendToAnyNode(this.#requests, request, this.#options)) as readonly RespValue[];
      for (const key of keys as readonly Uint8Array[]) {
        if (this.#lastKey !== undefined && !isAfter(key, this.#lastKey)) continue;
        this.#lastKey = key;
        yield key;
      }
      this.#serverCursor = textOf(next);
      if (this.#serverCursor === "0") return;
    }
  }
}

/**
 * Returns true if `key` comes after `last` in scan order: by slot, then by bytes. This filters out duplicates, which
 * occur because a new leader restarts a partly scanned slot.
 */
function isAfter(key: Uint8Array, last: Uint8Array): boolean {
  const slots = keySlot(key) - keySlot(last);
  return slots > 0 || (slots === 0 && Buffer.compare(key, last) > 0);
}

/** Builds the glob pattern for a prefix. Latin-1 maps each byte to one character, so binary prefixes are preserved. */
function patternOf(prefix: Uint8Array): Uint8Array {
  return Buffer.from(`${Buffer.from(prefix).toString("latin1").replace(GLOB_SPECIAL, "\\$&")}*`, "latin1");
}
