/* Changes the aliases of a target's indexes. Each change can be repeated. */

import { RespError } from "@sherd/client";
import { isUnknownCommand, textOf } from "../store/replies.ts";
import { type IndexResult, type Lookup, refused } from "./index-result.ts";
import { type Ask, indexNameIn, isUnknownIndex } from "./read-indexes.ts";

export async function deleteAlias(change: Ask, alias: Uint8Array): Promise<RespError | undefined> {
  const reply = await change(["FT.ALIASDEL", alias]);
  return reply instanceof RespError && !/does not exist/i.test(reply.message) && !isUnknownCommand(reply)
    ? reply
    : undefined;
}

/** Adds the alias, or moves it to the index. */
export async function updateAlias(change: Ask, alias: Uint8Array, index: Uint8Array): Promise<RespError | undefined> {
  const reply = await change(["FT.ALIASUPDATE", alias, index]);
  if (!(reply instanceof RespError)) return undefined;
  return isUnknownCommand(reply) ? new RespError("ERR the target has no aliases") : reply;
}

/** Returns the name of the index that an alias or a name stands for. */
export async function indexBehind(ask: Ask, alias: Uint8Array): Promise<Lookup<string>> {
  const reply = await ask(["FT.INFO", alias]);
  if (reply instanceof RespError) return isUnknownIndex(reply) ? { kind: "missing" } : refused(reply);
  return { kind: "found", value: indexNameIn(reply) ?? textOf(alias) };
}

/** Without `replaces`, an alias of another index stays. */
export async function storeAlias(
  ask: Ask,
  alias: Uint8Array,
  index: Uint8Array,
  replaces: boolean,
): Promise<IndexResult> {
  const current = await indexBehind(ask, alias);
  if (current.kind === "refused") return current;
  if (current.kind === "found" && current.value === textOf(index)) return { kind: "same" };
  if (current.kind === "found" && !replaces) return { kind: "differs" };
  const refusal = await updateAlias(ask, alias, index);
  return refusal === undefined ? { kind: "same" } : refused(refusal);
}
