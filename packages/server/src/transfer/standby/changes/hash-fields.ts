import { stored } from "../../../core/execution/commands/index.ts";
import type { Element } from "../../../core/storage/btree/index.ts";
import type { Command } from "../../data/index.ts";
import type { ElementChange } from "./element-changes.ts";
import { VariadicCommand } from "./variadic-command.ts";

/** Collects the commands for the changed fields of a hash. */
export class FieldCommands {
  readonly #mayHaveOrdinals: boolean;
  readonly #removed = new VariadicCommand("hdel");
  readonly #added = new VariadicCommand("hset");
  readonly #expiries: Command[] = [];

  constructor(newHead: Uint8Array) {
    this.#mayHaveOrdinals = stored.mayHaveOrdinals(newHead);
  }

  /** Returns true if a command is full. */
  add({ before, after }: ElementChange): boolean {
    if (after === undefined) return this.#removed.add(before.name);
    const { name, value } = after;
    const expiresAtMs = stored.expiryOfField(value, this.#mayHaveOrdinals);
    if (expiresAtMs !== 0) this.#expiries.push(["hpexpireat", String(expiresAtMs), "fields", "1", name]);
    return this.#added.add(name, value.subarray(stored.headerBytesOf(value[0], this.#mayHaveOrdinals)));
  }

  /** Returns the commands since the last call. HSET removes a field's TTL, so the TTLs come last. */
  take(): Command[] {
    return [...this.#removed.take(), ...this.#added.take(), ...this.#expiries.splice(0)];
  }
}

const ordinalOf = (field: Element | undefined): number =>
  field === undefined ? stored.NO_ORDINAL : stored.ordinalAt(field.value, 0);

/**
 * Sorts the changes of a hash that keeps its insertion order, and is therefore small. Removals come first, and include
 * the fields that have moved to the end. Returns undefined if the fields have been renumbered.
 */
export function inInsertionOrder(changes: readonly ElementChange[], oldHead: Uint8Array): ElementChange[] | undefined {
  const firstNewOrdinal = stored.nextOrdinalOf(oldHead);
  const sorted = [...changes];
  for (const { before, after } of changes) {
    if (after === undefined || ordinalOf(before) === ordinalOf(after)) continue;
    if (ordinalOf(after) < firstNewOrdinal) return undefined;
    if (before !== undefined) sorted.push({ before, after: undefined });
  }
  return sorted.sort((one, other) => ordinalOf(one.after) - ordinalOf(other.after));
}
