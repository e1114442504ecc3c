import { RespError } from "@sherd/client";
import { sentence } from "../../remote/types.ts";
import { coveredKeyOf, type IndexArgs, isSameDefinition, whyIndexRefused } from "./index-definition.ts";
import {
  type Ask,
  isUnknownIndex,
  type LeftOutIndex,
  lacksSearch,
  ONLY_DATABASE_0,
  readIndex,
  serversOf,
} from "./read-indexes.ts";
import { isUnknownCommand, textOf } from "./replies.ts";
import type { Store } from "./store.ts";

export interface StoredIndexes {
  /** The names of the indexes that the target now has as given. */
  readonly names: readonly Uint8Array[];
  /** The names of those that it has with another schema, and has kept. */
  readonly differing: readonly Uint8Array[];
  readonly refused: readonly LeftOutIndex[];
}

export const NO_STORED_INDEXES: StoredIndexes = { names: [], differing: [], refused: [] };

const indexExists = (reply: unknown): boolean => reply instanceof RespError && /already exists/i.test(reply.message);

export const describeIndexRefusal = (error: RespError): string =>
  isUnknownCommand(error) ? "the target has no search" : error.message;

/** Keeps the documents. It can be repeated. */
export async function dropIndex(change: Ask, name: Uint8Array): Promise<RespError | undefined> {
  const reply = await change(["FT.DROPINDEX", name]);
  return reply instanceof RespError && !isUnknownIndex(reply) && !lacksSearch(reply) ? reply : undefined;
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
): Promise<"stored" | "differs" | RespError> {
  const [name] = args;
  // RediSearch 1 lacks this command. It would accept the definition, but index no keys.
  const listed = await ask(["FT._LIST"]);
  if (listed instanceof RespError && lacksSearch(listed)) return listed;
  const reply = await change(["FT.CREATE", ...args]);
  if (!indexExists(reply)) return reply instanceof RespError ? reply : "stored";
  const found = await readIndex(ask, name);
  if (typeof found === "object" && isSameDefinition(found, args)) return "stored";
  if (!replaces) return "differs";
  // The server reports an existing name before it reads the definition. An index must not be dropped for an invalid one.
  const refusal = whyIndexRefused(args);
  if (refusal !== undefined) return new RespError(`ERR ${refusal}`);
  return (await dropIndex(change, name)) ?? createIndex(ask, args, false, change);
}

/** Creates indexes before the keys arrive, so that the target need not read those again. */
export class IndexWriter {
  readonly #store: Store;
  readonly #replaces: boolean;
  readonly #outcomes: Map<string, { readonly name: Uint8Array; readonly outcome: string }> = new Map();
  #taken = 0;
  #done: Promise<void> = Promise.resolve();

  constructor(store: Store, replaces: boolean) {
    this.#store = store;
    this.#replaces = replaces;
  }

  /** Stores the definitions that the list has gained since the last call. Calls may overlap. */
  catchUp(definitions: readonly IndexArgs[]): Promise<void> {
    for (const args of definitions.slice(this.#taken)) this.#done = this.#done.then(() => this.#create(args));
    this.#taken = definitions.length;
    return this.#done;
  }

  async #create(args: IndexArgs): Promise<void> {
    let outcome = this.#store.database === 0 ? "stored" : ONLY_DATABASE_0;
    for (const ask of serversOf(this.#store)) {
      if (outcome !== "stored") break;
      let result = await createIndex(ask, args, false);
      if (result === "differs" && this.#replaces) result = await this.#replace(ask, args);
      outcome = result instanceof RespError ? describeIndexRefusal(result) : result;
    }
    // Concatenated exports may repeat a name, and a later success must not hide a conflict.
    const [name] = args;
    if (outcome !== "stored" || !this.#outcomes.has(textOf(name))) this.#outcomes.set(textOf(name), { name, outcome });
  }

  /** No command replaces an index in one step, so the old one is created again if the server refuses the new one. */
  async #replace(ask: Ask, args: IndexArgs): ReturnType<typeof createIndex> {
    const noSpace = await this.#whyFull(args);
    if (noSpace !== undefined) return noSpace;
    const [name] = args;
    const old = await readIndex(ask, name);
    const result = await createIndex(ask, args, true);
    if (!(result instanceof RespError)) return result;
    if (typeof old === "object" && (await createIndex(ask, old, false)) === "stored") return result;
    const isLost = (await readIndex(ask, name)) === undefined;
    return isLost ? new RespError(`${sentence(result.message)} The target's own index has been dropped`) : result;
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
    const namesWith = (wanted: string): Uint8Array[] =>
      all.filter(({ outcome }) => outcome === wanted).map(({ name }) => name);
    const refused = all.filter(({ outcome }) => outcome !== "stored" && outcome !== "differs");
    return {
      names: namesWith("stored"),
      differing: namesWith("differs"),
      refused: refused.map(({ name, outcome }) => ({ name, reason: outcome })),
    };
  }
}
