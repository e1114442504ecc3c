import { ByteReader, ByteWriter, coverageProbe } from "../../base/index.ts";
import { EVICTABLE_BYTES_MIN, EVICTABLE_SCRIPTS_MAX, LOADED_SCRIPTS_MAX, SCRIPT_TEXTS_BYTES_MAX } from "./limits.ts";

/**
 * A script's row is named `script:` followed by its SHA-1 in hex. It contains a u8 format, a u8 pinned flag, a u64
 * sequence number and the source.
 */
const PREFIX = "script:";
const FORMAT = 1;

interface StoredScript {
  readonly bytes: Uint8Array;
  /** True if SCRIPT LOAD stored the script, so that scripts of EVAL do not displace it. */
  readonly pinned: boolean;
  /** The LRU position among the scripts of its kind, lowest first. A script that was pinned below level 7 has 0. */
  readonly lruPosition: number;
}

interface NamedScript {
  readonly sha: string;
  readonly bytes: Uint8Array;
}

/** Merges the LRU orders of several shards. A script is as recent as in the shard that has used it most recently. */
export function mergeByRecency(lists: readonly (readonly NamedScript[])[]): NamedScript[] {
  const merged = new Map<string, NamedScript>();
  for (let age = 1; lists.some(({ length }) => length >= age); age += 1) {
    for (const list of lists) {
      const script = list.at(-age);
      if (script !== undefined) merged.set(script.sha, script);
    }
  }
  return [...merged.values()].reverse();
}

/**
 * Where `ShardScripts` finds and stores sources: in a shard's `ScriptTexts`, or in the coordinator's `BatchScripts`.
 */
export type ScriptSources = Pick<ScriptTexts, "get" | "used" | "pin" | "pinnedAfter" | "clear">;

/**
 * The sources of a shard's scripts, by SHA-1. They are replicated state, so a script that one client has loaded is
 * available to all clients under any leader, and all replicas evict the same scripts.
 */
export class ScriptTexts {
  #pinned: Map<string, StoredScript> = new Map();
  /** The scripts that only EVAL stored, in LRU order. */
  readonly #evictable: Map<string, StoredScript> = new Map();
  readonly #changed: Set<string> = new Set();
  #newestPosition = 0;
  #bytes = 0;
  #pinnedBytes = 0;
  /** The highest position of a pinned script. While it is 0, `#pinned` is not yet in LRU order. */
  #newestPinned = 0;
  readonly #evictsPinned: () => boolean;
  readonly #pinnedMax: number;

  static readonly rowPrefix: string = PREFIX;

  /** `evictsPinned` tells whether the rule `evictsLoadedScripts` holds. */
  constructor(evictsPinned: () => boolean = () => false, pinnedMax: number = LOADED_SCRIPTS_MAX) {
    this.#evictsPinned = evictsPinned;
    this.#pinnedMax = pinnedMax;
  }

  get size(): number {
    return this.#pinned.size + this.#evictable.size;
  }

  get(sha: string): Uint8Array | undefined {
    return (this.#pinned.get(sha) ?? this.#evictable.get(sha))?.bytes;
  }

  /** All scripts: first the pinned ones, and then the evictable ones in LRU order. */
  get all(): readonly { readonly sha: string; readonly bytes: Uint8Array; readonly pinned: boolean }[] {
    return [...this.#pinned, ...this.#evictable].map(([sha, { bytes, pinned }]) => ({ sha, bytes, pinned }));
  }

  /** The bytes of scripts that `pin` still accepts. */
  get pinnableBytes(): number {
    return SCRIPT_TEXTS_BYTES_MAX - (this.#evictsPinned() ? 0 : this.#pinnedBytes);
  }

  /** Stores a script for SCRIPT LOAD. Returns false if it exceeds `pinnableBytes`. */
  pin(sha: string, bytes: Uint8Array): boolean {
    if (this.#pinned.has(sha)) {
      this.#usedPinned(sha);
      return true;
    }
    if (bytes.length > this.pinnableBytes) return false;
    this.#putPinned(sha, bytes.slice());
    if (this.#evictsPinned()) this.#evictPinned();
    this.#evict();
    return true;
  }

  /** Pins another shard's scripts, given in LRU order, without displacing those that this shard has used recently. */
  adopt(scripts: readonly NamedScript[]): void {
    this.#sortPinned();
    const own = this.all.filter(({ pinned }) => pinned);
    for (const { sha, bytes } of mergeByRecency([own, scripts])) this.pin(sha, bytes);
  }

  #putPinned(sha: string, bytes: Uint8Array): void {
    if (this.#evictsPinned()) {
      if (this.#newestPinned === 0) this.#sortPinned();
      this.#newestPinned += 1;
    }
    this.#remove(sha);
    this.#add(sha, { bytes, pinned: true, lruPosition: this.#newestPinned });
  }

  /** Recording a use rewrites the script's row, so uses count only once half of a limit is reached. */
  #usedPinned(sha: string): void {
    const isHalfFull = 2 * this.#pinnedBytes >= SCRIPT_TEXTS_BYTES_MAX || 2 * this.#pinned.size >= this.#pinnedMax;
    if (!isHalfFull || !this.#evictsPinned()) return;
    const { bytes, lruPosition } = this.#pinned.get(sha) as StoredScript;
    if (lruPosition === 0 || lruPosition < this.#newestPinned) this.#putPinned(sha, bytes);
  }

  /** The SHA-1 orders the scripts without a position, because their rows do not say which was loaded first. */
  #sortPinned(): void {
    const scripts = [...this.#pinned];
    scripts.sort(([sha, one], [otherSha, other]) => one.lruPosition - other.lruPosition || (sha < otherSha ? -1 : 1));
    this.#pinned = new Map(scripts);
    this.#newestPinned = scripts.at(-1)?.[1].lruPosition ?? 0;
  }

  #evictPinned(): void {
    // A lower level may have left far too many scripts. Each load then evicts two, so that none takes long.
    const countMax = Math.max(this.#pinnedMax, this.#pinned.size - 2);
    for (const sha of this.#pinned.keys()) {
      if (this.#pinned.size <= countMax && this.#pinnedBytes <= SCRIPT_TEXTS_BYTES_MAX) return;
      coverageProbe("scripts: loaded script evicted");
      this.#remove(sha);
    }
  }

  /**
   * Returns the pinned scripts whose SHA-1 is greater than `after`, in SHA-1 order. The result ends with the script
   * that reaches the size limit `bytes`.
   */
  pinnedAfter(after: string, bytes: number): readonly (readonly [sha: string, text: Uint8Array])[] {
    const scripts: (readonly [string, Uint8Array])[] = [];
    let left = bytes;
    for (const sha of [...this.#pinned.keys()].sort()) {
      if (sha <= after || left <= 0) continue;
      const text = (this.#pinned.get(sha) as StoredScript).bytes;
      left -= text.length;
      scripts.push([sha, text]);
    }
    return scripts;
  }

  /** Records that a script was run. `bytes` is its source, if the command supplied it. */
  used(sha: string, bytes: Uint8Array | undefined): void {
    if (this.#pinned.has(sha)) return this.#usedPinned(sha);
    const cached = this.#evictable.get(sha);
    // A script in the newer half is far from eviction. Skipping it avoids rewriting a hot script's row on every run.
    if (cached !== undefined && cached.lruPosition > this.#newestPosition - EVICTABLE_SCRIPTS_MAX / 2) return;
    const text = cached?.bytes ?? bytes?.slice();
    if (text === undefined) return;
    this.#remove(sha);
    this.#newestPosition += 1;
    this.#add(sha, { bytes: text, pinned: false, lruPosition: this.#newestPosition });
    this.#evict();
  }

  clear(): void {
    for (const sha of [...this.#pinned.keys(), ...this.#evictable.keys()]) this.#remove(sha);
    this.#newestPinned = 0;
  }

  #add(sha: string, text: StoredScript): void {
    (text.pinned ? this.#pinned : this.#evictable).set(sha, text);
    this.#bytes += text.bytes.length;
    if (text.pinned) this.#pinnedBytes += text.bytes.length;
    this.#changed.add(sha);
  }

  #remove(sha: string): void {
    const text = this.#pinned.get(sha) ?? this.#evictable.get(sha);
    if (text === undefined) return;
    this.#pinned.delete(sha);
    this.#evictable.delete(sha);
    this.#bytes -= text.bytes.length;
    if (text.pinned) this.#pinnedBytes -= text.bytes.length;
    this.#changed.add(sha);
    // The counter must equal the one that a replica computes when it loads the rows after a restart.
    if (text.lruPosition === this.#newestPosition) this.#newestPosition = this.#findNewestPosition();
  }

  #findNewestPosition(): number {
    let lruPosition = 0;
    for (const text of this.#evictable.values()) lruPosition = text.lruPosition;
    return lruPosition;
  }

  #evict(): void {
    const bytesMax = Math.max(
      SCRIPT_TEXTS_BYTES_MAX,
      this.#evictsPinned() ? this.#pinnedBytes + EVICTABLE_BYTES_MIN : 0,
    );
    for (const sha of this.#evictable.keys()) {
      if (this.#evictable.size <= EVICTABLE_SCRIPTS_MAX && this.#bytes <= bytesMax) return;
      this.#remove(sha);
    }
  }

  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    const evictable: [string, StoredScript][] = [];
    for (const name of names) {
      const bytes = row(name);
      if (bytes === undefined) continue;
      const sha = name.slice(PREFIX.length);
      const text = decode(bytes);
      if (text.pinned) this.#pinned.set(sha, text);
      else evictable.push([sha, text]);
      this.#bytes += text.bytes.length;
      if (text.pinned) this.#pinnedBytes += text.bytes.length;
    }
    this.#sortPinned();
    evictable.sort(([, left], [, right]) => left.lruPosition - right.lruPosition);
    for (const [sha, text] of evictable) this.#evictable.set(sha, text);
    this.#newestPosition = this.#findNewestPosition();
  }

  /** Writes or removes the rows of the scripts that changed since the last call. */
  writeChanges(put: (name: string, bytes: Uint8Array) => void, remove: (name: string) => void): void {
    for (const sha of this.#changed) {
      const text = this.#pinned.get(sha) ?? this.#evictable.get(sha);
      if (text === undefined) remove(PREFIX + sha);
      else put(PREFIX + sha, encode(text));
    }
    this.#changed.clear();
  }
}

function encode({ bytes, pinned, lruPosition }: StoredScript): Uint8Array {
  const out = new ByteWriter(16 + bytes.length);
  out.u8(FORMAT);
  out.u8(pinned ? 1 : 0);
  out.u64(lruPosition);
  out.bytes(bytes);
  return out.copy();
}

function decode(row: Uint8Array): StoredScript {
  const input = new ByteReader(row);
  const format = input.u8();
  if (format !== FORMAT) throw new RangeError(`script row of format ${format}`);
  const pinned = input.u8() === 1;
  const lruPosition = input.u64();
  return { bytes: row.slice(input.at), pinned, lruPosition };
}
