/** How the JSON commands load and store a document, which is canonical text (`core/json`). */

import { latin1Bytes, rulesAt, type Slot } from "../../../../base/index.ts";
import { JsonError, type JsonPath, type JsonText, parsePath } from "../../../../json/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { err, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { orAbort, ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext, Handler, Reply } from "../../types.ts";
import { StoredDocument } from "./stored-document.ts";

export type Args = readonly Uint8Array[];

/** The default path. Clients expect the legacy form of the reply for it, also in RESP3. */
export const LEGACY_ROOT: Uint8Array = latin1Bytes(".");
export const NO_SUCH_KEY: Reply = err("could not perform this operation on a key that doesn't exist");

/** A key that holds a document or does not exist. The constructor looks the key up. */
export class JsonKey extends StoredDocument {
  #text: JsonText | undefined;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null = orAbort(context.get(slot, key))) {
    super(context, slot, key, row);
    if (row !== null && row.kind !== RowKind.json) throw new ReplyError(WRONG_TYPE);
  }

  get exists(): boolean {
    return this.row !== null;
  }

  /** The document as it was before the command. The command fails if there is none. */
  get text(): JsonText {
    if (this.row === null) throw new ReplyError(NO_SUCH_KEY);
    return (this.#text ??= this.open());
  }

  /** Announces that this many paths will be evaluated in `text`. */
  expectPaths(count: number): void {
    this.#text = this.forPaths(this.text, count);
  }

  path(source: Uint8Array = LEGACY_ROOT): JsonPath {
    return parsePath(source, this.charge, rulesAt(this.context.level));
  }

  /** Parses the path of a command that adds the member if it is missing. */
  pathToSet(source: Uint8Array): JsonPath {
    return parsePath(source, this.charge, rulesAt(this.context.level), true);
  }

  /** Stores the document and keeps the TTL. This must be the command's first write. */
  save(text: JsonText): void {
    this.put(this.prepare(text));
  }

  delete(): void {
    this.context.delete(this.slot, this.key);
  }
}

/** Documents and paths are parsed by the handler and not by `check`, because only a handler's work is limited. */
export const withJsonErrors =
  (run: Handler): Handler =>
  (context, slot, args) => {
    try {
      return run(context, slot, args);
    } catch (error) {
      if (error instanceof JsonError) return err(error.message);
      throw error;
    }
  };

export type KeyHandler = (key: JsonKey, args: Args) => Reply;

/** Makes the handler of a command with one key. */
export const onKey = (run: KeyHandler, keyAt = 0): Handler =>
  withJsonErrors((context, slot, args) => run(new JsonKey(context, slot, args[keyAt] as Uint8Array), args));
