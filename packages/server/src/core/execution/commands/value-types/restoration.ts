import { coverageProbe, type Slot } from "../../../base/index.ts";
import { abortCommand } from "../../../storage/btree/index.ts";
import { Collection } from "../families/collections/collection.ts";
import type { CollectionType } from "../families/collections/types.ts";
import { ELEMENT_WORK_BYTES, RESTORED_BYTES_MAX, RESTORED_ELEMENTS_MAX } from "../machinery/limits/restore-limits.ts";
import { err } from "../machinery/replies/errors.ts";
import { ReplyError } from "../machinery/runtime/abort.ts";
import type { CommandContext } from "../types.ts";

const TOO_LARGE = err(
  `the value has more than ${RESTORED_ELEMENTS_MAX} elements or ${RESTORED_BYTES_MAX} bytes; transfer it with \`sherd copy\``,
);

/** The records of consumer groups, or the expired fields, that are handled in one step. */
const STEP_RECORDS = 1_000;

export function badFormat(what: string): never {
  throw new ReplyError(err(`Bad data format: ${what}`));
}

/** The key that one RESTORE creates. It limits the new value, and charges the command as the value grows. */
export class Restoration {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly payload: Uint8Array;
  #elements = 0;
  #records = 0;
  #bytes = 0;
  #expandedBytes = 0;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, payload: Uint8Array) {
    this.context = context;
    this.slot = slot;
    this.key = key;
    this.payload = payload;
  }

  /** Accounts for a string that is about to be decompressed. */
  expand(bytes: number): void {
    this.#expandedBytes += bytes;
    if (this.#expandedBytes > RESTORED_BYTES_MAX) throw new ReplyError(TOO_LARGE);
    if (!this.context.charge(bytes)) abortCommand();
  }

  count(elements: number, bytes: number): void {
    this.#elements += elements;
    this.#bytes += bytes;
    if (this.#elements > RESTORED_ELEMENTS_MAX || this.#bytes > RESTORED_BYTES_MAX) throw new ReplyError(TOO_LARGE);
    if (!this.context.charge(elements * ELEMENT_WORK_BYTES + bytes)) abortCommand();
  }

  /** Counts one record. */
  endsStep(): boolean {
    this.#records += 1;
    return this.#records % STEP_RECORDS === 0;
  }

  rejectIfEmpty(): void {
    if (this.#elements === 0) badFormat("the value is empty");
  }

  isExpired(expiresAtMs: number): boolean {
    return expiresAtMs !== 0 && expiresAtMs <= this.context.expiryCutoffMs(this.slot);
  }

  create(type: CollectionType): Collection {
    return new Collection(this.context, this.slot, this.key, type, null);
  }

  save(value: Collection, expiresAtMs: number): void {
    const isEmpty = value.tree.count === 0 && value.type.persistsWhenEmpty !== true;
    if (isEmpty || this.isExpired(expiresAtMs)) this.context.delete(this.slot, this.key);
    else value.save(expiresAtMs);
    if (!value.tree.isLeaf) coverageProbe("restore: value with pages");
  }
}
