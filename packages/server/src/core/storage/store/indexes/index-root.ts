import { assert, ByteReader, ByteWriter, latin1Bytes, type PrefixId, prefixId } from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import type { SystemRowChange } from "../system-rows.ts";
import type { SegmentFile } from "./segment-file.ts";

/** The name of the store's own row in a root. It has a digest of the other rows, and the prefixes of the segments. */
const CONTENTS_ROW = "";

/** What a flush writes for one root. */
export interface FrozenRoot {
  readonly root: IndexRoot;
  /** The flush must write the root's prefix record. */
  readonly isNew: boolean;
  readonly rows: readonly SystemRowChange[];
  /** The flush releases these when it is durable. */
  readonly unpublished: readonly SegmentFile[];
}

/** What a start has found of an index. */
export interface StoredIndex {
  readonly rows: ReadonlyMap<string, Uint8Array>;
  readonly segments: readonly SegmentFile[];
}

const checksumOf = (env: Env, name: string, bytes: Uint8Array): number =>
  env.checksum(bytes, env.checksum(latin1Bytes(name)));

/** Returns the prefixes of the published segments, or undefined if a row is missing or is not the latest. */
export function segmentsListedIn(env: Env, rows: ReadonlyMap<string, Uint8Array>): PrefixId[] | undefined {
  const contents = rows.get(CONTENTS_ROW);
  if (contents === undefined) return undefined;
  const input = new ByteReader(contents);
  let digest = input.u32();
  for (const [name, bytes] of rows) if (name !== CONTENTS_ROW) digest ^= checksumOf(env, name, bytes);
  return digest === 0 ? Array.from({ length: input.remaining / 4 }, () => prefixId(input.u32())) : undefined;
}

/**
 * The durable state of one index of a keyspace: named rows, and a list of segments. A flush of the keyspace writes the
 * changes of its roots in the same write batch. The owner makes them in `KeyspaceOwner.onFreeze`.
 *
 * A root is not part of its keyspace's snapshots. Corruption in it loses only the index.
 */
export class IndexRoot {
  readonly prefix: PrefixId;
  /** True once the prefix record is in a write batch. */
  hasRecord: boolean;
  /** The owner sets this to have the keyspace flushed even if its rows have not changed. */
  wantsFlush = false;
  readonly #env: Env;
  readonly #checksums: Map<string, number> = new Map();
  readonly #changes: Map<string, Uint8Array | undefined> = new Map();
  #stored: StoredIndex | undefined;
  /** The root has a reference to each of these. */
  #published: readonly SegmentFile[];
  #unpublished: SegmentFile[] = [];

  constructor(env: Env, prefix: PrefixId, stored?: StoredIndex) {
    this.#env = env;
    this.prefix = prefix;
    this.hasRecord = stored !== undefined;
    this.#stored = stored;
    this.#published = stored?.segments ?? [];
    for (const [name, bytes] of stored?.rows ?? [])
      if (name !== CONTENTS_ROW) this.#checksums.set(name, checksumOf(env, name, bytes));
  }

  /** Returns what the start has found, but only once, so that its memory is freed. */
  takeStored(): StoredIndex | undefined {
    const stored = this.#stored;
    this.#stored = undefined;
    return stored;
  }

  put(name: string, bytes: Uint8Array): void {
    assert(name !== CONTENTS_ROW, "a row of an index has a name");
    this.#checksums.set(name, checksumOf(this.#env, name, bytes));
    this.#changes.set(name, bytes);
  }

  delete(name: string): void {
    if (this.#checksums.delete(name)) this.#changes.set(name, undefined);
  }

  /** Replaces the list of segments, all of whose blocks must be durable. */
  publish(segments: readonly SegmentFile[]): void {
    for (const segment of segments) segment.retain();
    this.#unpublished.push(...this.#published);
    this.#published = segments;
  }

  freeze(): FrozenRoot {
    const contents = new ByteWriter(4 + 4 * this.#published.length);
    let digest = 0;
    for (const checksum of this.#checksums.values()) digest ^= checksum;
    contents.u32(digest >>> 0);
    for (const { prefix } of this.#published) contents.u32(prefix);
    const rows = [...this.#changes, [CONTENTS_ROW, contents.view()] as const];
    const frozen = { root: this, isNew: !this.hasRecord, rows, unpublished: this.#unpublished };
    this.#changes.clear();
    this.#unpublished = [];
    this.hasRecord = true;
    this.wantsFlush = false;
    return frozen;
  }

  /** Call this when the root's deletion is durable. */
  releaseSegments(): void {
    for (const segment of [...this.#published, ...this.#unpublished]) segment.release();
  }
}
