import { compareBytes, latin1 } from "../../../../base/index.ts";
import { type IndexDefinition, parseDefinition, type Schema } from "../../../../search/index.ts";

/**
 * A definition in the catalog. Its schema is parsed at the first use, from arguments that the client's node and the
 * coordinator have already parsed.
 */
export class StoredIndex implements IndexDefinition {
  readonly name: string;
  readonly args: readonly Uint8Array[];
  #schema: Schema | undefined;

  /** `args` are the canonical arguments of FT.CREATE, which are copied. */
  constructor(args: readonly Uint8Array[]) {
    this.args = args.map((arg) => new Uint8Array(arg));
    this.name = latin1(args[0] as Uint8Array);
  }

  get schema(): Schema {
    this.#schema ??= parseDefinition(this.args).schema;
    return this.#schema;
  }
}

export const isSameIndex = ({ args }: IndexDefinition, other: IndexDefinition | undefined): boolean =>
  args === other?.args ||
  (args.length === other?.args.length &&
    args.every((arg, at) => compareBytes(arg, other.args[at] as Uint8Array) === 0));

export const areSameIndexes = (some: readonly IndexDefinition[], others: readonly IndexDefinition[]): boolean =>
  some.length === others.length && some.every((index, at) => isSameIndex(index, others[at]));
