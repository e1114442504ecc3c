import { compareBytes, latin1 } from "../../../../base/index.ts";
import { type IndexDefinition, parseDefinition, type Schema } from "../../../../search/index.ts";

/**
 * A definition in the catalog. Its schema is parsed at the first use, from arguments that the client's node and the
 * coordinator have already parsed.
 */
export class StoredIndex implements IndexDefinition {
  readonly name: string;
  readonly args: readonly Uint8Array[];
  /** The other names of the index, in ascending order. */
  readonly aliases: readonly string[];
  #schema: Schema | undefined;

  /** `args` are the canonical arguments of FT.CREATE, which are copied. */
  constructor(args: readonly Uint8Array[], aliases: readonly string[] = []) {
    this.aliases = aliases.toSorted();
    this.args = args.map((arg) => new Uint8Array(arg));
    this.name = latin1(args[0] as Uint8Array);
  }

  get schema(): Schema {
    this.#schema ??= parseDefinition(this.args).schema;
    return this.#schema;
  }
}

/** Finds an index by its name or an alias. No alias is the name of an index. */
export const indexCalled = (indexes: readonly StoredIndex[], name: string): StoredIndex | undefined =>
  indexes.find((index) => index.name === name) ?? indexes.find(({ aliases }) => aliases.includes(name));

export const isSameIndex = ({ args, aliases }: StoredIndex, other: StoredIndex | undefined): boolean =>
  args === other?.args ||
  (args.length === other?.args.length &&
    args.every((arg, at) => compareBytes(arg, other.args[at] as Uint8Array) === 0) &&
    aliases.length === other.aliases.length &&
    aliases.every((alias, at) => alias === other.aliases[at]));

export const areSameIndexes = (some: readonly StoredIndex[], others: readonly StoredIndex[]): boolean =>
  some.length === others.length && some.every((index, at) => isSameIndex(index, others[at]));
