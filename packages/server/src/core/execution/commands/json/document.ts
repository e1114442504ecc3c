/** How the JSON commands load and store a document, which is a blob of canonical text (`core/json`). */

import { latin1Bytes, rulesAt, type Slot } from "../../../base/index.ts";
import { type Charge, JsonError, type JsonPath, parsePath } from "../../../json/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { orAbort, ReplyError } from "../abort.ts";
import { putBlob, readBlob } from "../blob.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { err, WRONG_TYPE } from "../errors.ts";
import type { CommandContext, Handler, Reply } from "../types.ts";

export type Args = readonly Uint8Array[];

/** The default path. Clients expect the legacy form of the reply for it, also in RESP3. */
export const LEGACY_ROOT: Uint8Array = latin1Bytes(".");
export const NO_SUCH_KEY: Reply = err("could not perform this operation on a key that doesn't exist");

/** A key that holds a document or does not exist. The constructor looks the key up. */
export class JsonKey {
  readonly context: CommandContext;
  readonly charge: Charge;
  readonly #slot: Slot;
  readonly #key: Uint8Array;
  readonly #row: Row | null;
  #text: Uint8Array | undefined;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null = orAbort(context.get(slot, key))) {
    if (row !== null && row.kind !== RowKind.json) throw new ReplyError(WRONG_TYPE);
    this.context = context;
    this.charge = chargeOf(context);
    this.#slot = slot;
    this.#key = key;
    this.#row = row;
  }

  get exists(): boolean {
    return this.#row !== null;
  }

  /** The document as it was before the command. The command fails if there is none. */
  get text(): Uint8Array {
    if (this.#row === null) throw new ReplyError(NO_SUCH_KEY);
    return (this.#text ??= readBlob(this.context, this.#slot, this.#key, this.#row));
  }

  path(source: Uint8Array = LEGACY_ROOT): JsonPath {
    return parsePath(source, this.charge, rulesAt(this.context.level));
  }

  /** Parses the path of a command that adds the member if it is missing. */
  pathToSet(source: Uint8Array): JsonPath {
    return parsePath(source, this.charge, rulesAt(this.context.level), true);
  }

  /** Stores the document and keeps the TTL. */
  save(text: Uint8Array): void {
    putBlob(
      this.context,
      this.#slot,
      this.#key,
      RowKind.json,
      this.#row,
      text,
      this.#row?.expiresAtMs ?? 0,
      this.#text,
    );
  }

  delete(): void {
    this.context.delete(this.#slot, this.#key);
  }
}

export const chargeOf =
  (context: CommandContext): Charge =>
  (work) =>
    chargeOrAbort(context, work);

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
