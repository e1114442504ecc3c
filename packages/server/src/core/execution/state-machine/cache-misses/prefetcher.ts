import { PREFETCH_ROWS_MAX, type Slot } from "../../../base/index.ts";
import type { Env } from "../../../env/index.ts";
import { type Keyspace, PREFETCH_KEYS_MAX, type RowToFetch } from "../../../storage/store/index.ts";
import { type CommandSpec, keysOf, readsValues, slotFor } from "../../commands/index.ts";
import { type DecodedCommand, EntryDecoder, type FirstArgumentVisitor } from "../entry.ts";
import { operationTraits } from "../internal-commands.ts";
import type { Databases } from "../keyspace/databases.ts";
import type { Read } from "../types.ts";

/**
 * When a command has a cache miss, the keys of this many later commands are fetched with its rows. That is enough to
 * fill a few engine reads, and few enough to decode again at every miss.
 */
export const APPLY_AHEAD_COMMANDS = 256;
/** Prefetching a single key into the CPU cache gains nothing. */
const CPU_PREFETCH_KEYS_MIN = 2;

/**
 * Prefetches the rows that commands will probably need: from the engine into memory, and from memory into the CPU
 * cache.
 */
export class Prefetcher implements FirstArgumentVisitor {
  readonly #env: Pick<Env, "latin1">;
  readonly #keyspace: Keyspace;
  readonly #commandOf: (opcode: number) => CommandSpec | undefined;
  readonly #databases: Databases;
  /** Returns false for a shard so small that its keys are in the CPU cache anyway. */
  readonly #exceedsCpuCache: () => boolean;
  readonly #lookahead: EntryDecoder = new EntryDecoder();

  constructor(
    env: Pick<Env, "latin1">,
    keyspace: Keyspace,
    commands: (opcode: number) => CommandSpec | undefined,
    databases: Databases,
    exceedsCpuCache: () => boolean,
  ) {
    this.#exceedsCpuCache = exceedsCpuCache;
    this.#env = env;
    this.#keyspace = keyspace;
    this.#commandOf = commands;
    this.#databases = databases;
  }

  /**
   * Returns the missing rows of an entry's commands. `location` names the entry in the error if it cannot be decoded.
   */
  rowsOf(data: Uint8Array, location: string): RowToFetch[] {
    const rows: RowToFetch[] = [];
    this.#lookahead.open(data, location);
    while (this.#lookahead.next()) this.#addMissingRows(this.#lookahead.command, rows);
    return rows;
  }

  /** Adds the missing rows of the following commands to those that the current command waits for. */
  addFollowing(decoder: EntryDecoder, rows: RowToFetch[]): RowToFetch[] {
    const lookahead = this.#lookahead;
    lookahead.copyPositionFrom(decoder);
    let left = APPLY_AHEAD_COMMANDS;
    for (; left > 0 && rows.length < PREFETCH_ROWS_MAX && lookahead.next(); left -= 1)
      this.#addMissingRows(lookahead.command, rows);
    return rows;
  }

  /** Prefetches the first keys of the following commands into the CPU cache. Returns how many commands that covers. */
  warmCpuCacheForEntry(decoder: EntryDecoder): number {
    if (decoder.commandsLeft < CPU_PREFETCH_KEYS_MIN || !this.#exceedsCpuCache()) return decoder.commandsLeft;
    const count = decoder.peekFirstArguments(PREFETCH_KEYS_MAX, this);
    this.#keyspace.prefetchKeys();
    return count;
  }

  /** Prefetches the first keys of reads into the CPU cache, starting at index `from`. */
  warmCpuCacheForReads(reads: readonly Read[], from: number): void {
    const end = Math.min(reads.length, from + PREFETCH_KEYS_MAX);
    if (end - from < CPU_PREFETCH_KEYS_MIN || !this.#exceedsCpuCache()) return;
    for (let at = from; at < end; at += 1) {
      const { request, args } = reads[at] as Read;
      const key = args[0];
      if (key !== undefined) this.#queueForCpuCache(request.spec, request.slot, key, 0, key.length);
    }
    this.#keyspace.prefetchKeys();
  }

  onFirstArgument(opcode: number, slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    this.#queueForCpuCache(this.#commandOf(opcode), slot, bytes, from, to);
  }

  #queueForCpuCache(spec: CommandSpec | undefined, slot: Slot, bytes: Uint8Array, from: number, to: number): void {
    if (spec?.keys.first === 1) this.#keyspace.addPrefetchKey(this.#databases.physicalSlotOf(slot), bytes, from, to);
  }

  /**
   * Adds the missing rows of the command's keys, but requests only their metadata. Which large values and pages the
   * command needs is known only when it runs.
   */
  #addMissingRows({ opcode, slot: commandSlot, args }: DecodedCommand, rows: RowToFetch[]): void {
    const spec = this.#commandOf(opcode);
    const isExpiryOperation = operationTraits(opcode)?.hasKey === true;
    const keys = isExpiryOperation ? args.slice(0, 1) : spec === undefined ? [] : keysOf(spec, args);
    // A command that reads no value only overwrites or deletes, and for that the key index is usually enough.
    const isBlindWrite = spec !== undefined && spec.keysIn === undefined && !readsValues(spec, args);
    for (const key of keys) {
      // The slot of an expiry operation already names the physical database.
      const slot = isExpiryOperation ? commandSlot : slotFor(this.#databases.physicalSlotOf(commandSlot), key);
      const cached = isBlindWrite ? this.#keyspace.expiryOf(slot, key) : this.#keyspace.metadata(slot, key);
      if (cached === undefined) rows.push({ slot, key: this.#env.latin1(key), metadataOnly: true });
    }
  }
}
