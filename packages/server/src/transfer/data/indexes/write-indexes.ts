import { RespError } from "@sherd/client";
import { describeBytes, sentence } from "../../../remote/types.ts";
import { isUnknownCommand, textOf } from "../store/replies.ts";
import type { Store } from "../store/store.ts";
import { deleteAlias, indexBehind, storeAlias, updateAlias } from "./index-aliases.ts";
import {
  addedFields,
  coveredKeyOf,
  type IndexArgs,
  type IndexEntry,
  isSameDefinition,
  whyIndexRefused,
} from "./index-definition.ts";
import { type IndexResult, type Lookup, refused } from "./index-result.ts";
import { type Ask, isUnknownIndex, type LeftOutIndex, ONLY_DATABASE_0, readIndex, serversOf } from "./read-indexes.ts";

export interface StoredIndexes {
  /** The names of the indexes that the target now has as given. */
  readonly names: readonly Uint8Array[];
  /** The names of those that it has with another schema, and has kept. */
  readonly differing: readonly Uint8Array[];
  readonly refused: readonly LeftOutIndex[];
}

export const NO_STORED_INDEXES: StoredIndexes = { names: [], differing: [], refused: [] };

const indexExists = (reply: unknown): boolean => reply instanceof RespError && /already exists/i.test(reply.message);

/** FT.ALTER has been refused because the index has one of the fields. */
export const hasField = ({ message }: RespError): boolean => /duplicate field/i.test(message);

export const describeIndexRefusal = (error: RespError): string =>
  isUnknownCommand(error) ? "the target has no search" : error.message;

const refusedWith = ({ message }: RespError, consequence: string): IndexResult =>
  refused(new RespError(`${sentence(message)} ${consequence}`));

/** Keeps the documents. It can be repeated. */
export async function dropIndex(change: Ask, name: Uint8Array): Promise<RespError | undefined> {
  const reply = await change(["FT.DROPINDEX", name]);
  return reply instanceof RespError && !isUnknownIndex(reply) && !isUnknownCommand(reply) ? reply : undefined;
}

/**
 * Creates an index unless the server has it. It can be repeated. Without `replaces`, an index with another schema stays.
 * `change` sends the commands that write.
 */
export async function createIndex(
  ask: Ask,
  args: IndexArgs,
  replaces: boolean,
  change: Ask = ask,
): Promise<IndexResult> {
  const [name] = args;
  // RediSearch 1 lacks this command. It would accept the definition, but index no keys.
  const listed = await ask(["FT._LIST"]);
  if (listed instanceof RespError && isUnknownCommand(listed)) return refused(listed);
  const reply = await change(["FT.CREATE", ...args]);
  if (!indexExists(reply)) return reply instanceof RespError ? refused(reply) : { kind: "same" };
  const found = await readIndex(ask, name);
  if (found.kind === "refused")
    return refusedWith(found.error, "An index of this name exists, but FT.INFO does not show it");
  const old = found.kind === "found" ? found.value : undefined;
  if (old !== undefined && isSameDefinition(old.args, args)) return { kind: "same" };
  if (!replaces) return { kind: "differs" };
  // The server reports an existing name before it reads the definition. An index must not be dropped for an invalid one.
  const refusal = whyIndexRefused(args);
  if (refusal !== undefined) return refused(new RespError(`ERR ${refusal}`));
  return replaceIndex(ask, args, old, change);
}

/** `old` is what the server has under the name, if that is known. Its aliases stay. */
async function replaceIndex(ask: Ask, args: IndexArgs, old: IndexEntry | undefined, change: Ask): Promise<IndexResult> {
  const [name] = args;
  const owner: Lookup<string> =
    old === undefined ? await indexBehind(ask, name) : { kind: "found", value: textOf(old.args[0]) };
  if (owner.kind === "refused") return owner;
  // A drop would remove the index behind an alias.
  if (owner.kind === "found" && owner.value !== textOf(name)) {
    const refusal = await deleteAlias(change, name);
    return refusal === undefined ? createIndex(ask, args, false, change) : refused(refusal);
  }
  const fields = old && addedFields(old.args, args);
  if (fields !== undefined) {
    const reply = await change(["FT.ALTER", name, "SCHEMA", "ADD", ...fields]);
    // valkey-search lacks this command. A repetition after a lost reply finds the fields.
    if (!(reply instanceof RespError)) return { kind: "same" };
    if (hasField(reply)) return createIndex(ask, args, false, change);
    if (!isUnknownCommand(reply)) return refused(reply);
  }
  const refusal = await dropIndex(change, name);
  if (refusal !== undefined) return refused(refusal);
  return createWithAliases(ask, { args, aliases: old?.aliases ?? [] }, change);
}

async function createWithAliases(ask: Ask, { args, aliases }: IndexEntry, change: Ask): Promise<IndexResult> {
  const result = await createIndex(ask, args, false, change);
  if (result.kind !== "same") return result;
  for (const alias of aliases) {
    const refusal = await updateAlias(change, alias, args[0]);
    if (refusal !== undefined)
      return refusedWith(refusal, `The target's alias ${describeBytes(alias)} has been dropped`);
  }
  return result;
}

/** Creates indexes before the keys arrive, so that the target need not read those again. */
export class IndexWriter {
  readonly #store: Store;
  readonly #replaces: boolean;
  readonly #outcomes: Map<string, { readonly name: Uint8Array; readonly result: IndexResult }> = new Map();
  #taken = 0;
  #done: Promise<void> = Promise.resolve();

  constructor(store: Store, replaces: boolean) {
    this.#store = store;
    this.#replaces = replaces;
  }

  /** Stores the definitions that the list has gained since the last call. Calls may overlap. */
  catchUp(definitions: readonly IndexEntry[]): Promise<void> {
    for (const index of definitions.slice(this.#taken)) this.#done = this.#done.then(() => this.#create(index));
    this.#taken = definitions.length;
    return this.#done;
  }

  async #create({ args, aliases }: IndexEntry): Promise<void> {
    const result = await this.#createOnEachServer(args);
    // Concatenated exports may repeat a name, and a later success must not hide a conflict.
    const [name] = args;
    if (result.kind !== "same" || !this.#outcomes.has(textOf(name))) this.#outcomes.set(textOf(name), { name, result });
    if (result.kind === "same") for (const alias of aliases) await this.#addAlias(alias, name);
  }

  async #createOnEachServer(args: IndexArgs): Promise<IndexResult> {
    if (this.#store.database !== 0) return refused(new RespError(ONLY_DATABASE_0));
    for (const ask of serversOf(this.#store)) {
      let result = await createIndex(ask, args, false);
      if (result.kind === "differs" && this.#replaces) result = await this.#replace(ask, args);
      if (result.kind === "differs") return result;
      if (result.kind === "refused") return refused(new RespError(describeIndexRefusal(result.error)));
    }
    return { kind: "same" };
  }

  /** An alias that the target lacks afterwards is reported like an index. */
  async #addAlias(name: Uint8Array, index: Uint8Array): Promise<void> {
    for (const ask of serversOf(this.#store)) {
      let result = await storeAlias(ask, name, index, this.#replaces);
      if (result.kind === "refused") {
        const reason = `it is an alias of ${describeBytes(index)}, which the target refuses: ${result.error.message}`;
        result = refused(new RespError(reason));
      }
      if (result.kind !== "same") this.#outcomes.set(textOf(name), { name, result });
    }
  }

  /** No command replaces an index in one step, so the old one is created again if the server refuses the new one. */
  async #replace(ask: Ask, args: IndexArgs): Promise<IndexResult> {
    const noSpace = await this.#whyFull(args);
    if (noSpace !== undefined) return refused(noSpace);
    const [name] = args;
    const old = await readIndex(ask, name);
    if (old.kind === "refused") return old;
    const result = await createIndex(ask, args, true);
    if (result.kind !== "refused") return result;
    if (old.kind === "found" && (await createWithAliases(ask, old.value, ask)).kind === "same") return result;
    const isLost = (await readIndex(ask, name)).kind === "missing";
    return isLost ? refusedWith(result.error, "The target's own index has been dropped") : result;
  }

  /**
   * A full sherd would drop the old index, and then refuse both definitions. This write changes nothing, but gets the
   * same refusal. A Redis has already given it instead of "Index already exists".
   */
  async #whyFull(args: IndexArgs): Promise<RespError | undefined> {
    const key = coveredKeyOf(args);
    if (key === undefined || this.#store.topology.kind !== "sherd") return undefined;
    const reply = await this.#store.call(key, ["SETRANGE", key, "0", ""]);
    return reply instanceof RespError && ["OOM", "MISCONF"].includes(reply.kind) ? reply : undefined;
  }

  get stored(): StoredIndexes {
    const all = [...this.#outcomes.values()];
    const namesWith = (kind: IndexResult["kind"]): Uint8Array[] =>
      all.filter(({ result }) => result.kind === kind).map(({ name }) => name);
    return {
      names: namesWith("same"),
      differing: namesWith("differs"),
      refused: all.flatMap(({ name, result }) =>
        result.kind === "refused" ? { name, reason: result.error.message } : [],
      ),
    };
  }
}
