/* The commands with which a search module logs the changes of its indexes and aliases. */

import { RespError } from "@sherd/client";
import {
  type Ask,
  createIndex,
  deleteAlias,
  dropIndex,
  hasField,
  type IndexArgs,
  indexBehind,
  isUnknownIndex,
  ONLY_DATABASE_0,
  textOf,
  updateAlias,
  whyIndexRefused,
} from "../data/index.ts";
import { keyword } from "./rewrite.ts";

type Words = readonly Uint8Array[];

/** It runs by itself, and may run twice. The target may have a later definition, which was read from the source. */
export type IndexChange = { readonly kind: "index"; readonly name: Uint8Array } & (
  | { readonly verb: "create"; readonly definition: IndexArgs }
  | { readonly verb: "alter"; readonly fields: Words }
  | { readonly verb: "alias"; readonly index: Uint8Array; readonly isNew: boolean }
  | { readonly verb: "drop" | "unalias" }
);

export type IndexAction =
  | IndexChange
  /** A replay that skips the command must drop the index `outdates`, whose schema would be incomplete. */
  | { readonly kind: "unsupported"; readonly reason: string; readonly outdates?: Uint8Array };

/** Masters log the variants that do not fail when they are repeated. Those of a cluster may begin with an underscore. */
const INDEX_COMMAND = /^_?ft\._?(create|dropindex|drop|alter|aliasadd|aliasupdate|aliasdel)(?:ifnx|ifx)?$/;

const DROP_OPTIONS: ReadonlySet<string> = new Set(["dd", "keepdocs", "_forcekeepdocs", ""]);

export const isIndexCommand = (name: string): boolean => INDEX_COMMAND.test(name);

const unsupported = (reason: string): IndexAction => ({ kind: "unsupported", reason });

/** Returns undefined if the command means nothing for the target. */
export function indexActionOf(
  command: string,
  [, name, ...rest]: Words,
  isInDatabase0: boolean,
): IndexAction | undefined {
  const verb = INDEX_COMMAND.exec(command)?.[1];
  const [index] = rest;
  const malformed = unsupported(`${command.toUpperCase()} has a wrong number of arguments`);
  if (name === undefined) return malformed;
  if (verb === "drop" || verb === "dropindex") {
    const options = rest.map(keyword);
    if (options.some((option) => !DROP_OPTIONS.has(option)))
      return unsupported(`${command.toUpperCase()} has an unknown option`);
    const keepsDocuments =
      options.some((option) => option.endsWith("keepdocs")) || (verb === "dropindex" && !options.includes("dd"));
    // The target's index may be missing or newer, so it cannot tell which keys the source has deleted.
    if (!keepsDocuments) return unsupported("the command deletes the documents of an index without naming them");
    return isInDatabase0 ? { kind: "index", verb: "drop", name } : undefined;
  }
  if (!isInDatabase0) return unsupported(ONLY_DATABASE_0);
  if (verb === "alter") return alterationOf(name, rest);
  if (verb === "aliasdel") return index === undefined ? { kind: "index", verb: "unalias", name } : malformed;
  if (verb !== "create")
    return index === undefined || rest.length > 1
      ? malformed
      : { kind: "index", verb: "alias", name, index, isNew: verb === "aliasadd" };
  const reason = whyIndexRefused([name, ...rest]);
  return reason === undefined ? { kind: "index", verb, name, definition: [name, ...rest] } : unsupported(reason);
}

function alterationOf(name: Uint8Array, [schema, add, ...fields]: Words): IndexAction {
  // A hash's field may have any name, so only the target refuses a path.
  const reason =
    keyword(schema) === "schema" && keyword(add) === "add"
      ? whyIndexRefused([name, ...["ON", "HASH", "SCHEMA"].map((word) => Buffer.from(word)), ...fields])
      : "only SCHEMA ADD may follow the name in FT.ALTER";
  return reason === undefined
    ? { kind: "index", verb: "alter", name, fields }
    : { kind: "unsupported", reason, outdates: name };
}

/**
 * An index that the target lacks has been reported as left out, or the source has dropped it later. Without `replaces`,
 * a new index or alias is refused if another one has its name.
 */
export async function changeIndex(ask: Ask, change: IndexChange, replaces: boolean): Promise<RespError | undefined> {
  const { name } = change;
  switch (change.verb) {
    case "create": {
      const result = await createIndex(ask, change.definition, replaces);
      if (result.kind === "differs") return new RespError("the target shows another schema for the index");
      return result.kind === "same" ? undefined : result.error;
    }
    case "alter": {
      const reply = await ask(["FT.ALTER", name, "SCHEMA", "ADD", ...change.fields]);
      return reply instanceof RespError && !hasField(reply) && !isUnknownIndex(reply) ? reply : undefined;
    }
    case "alias": {
      const owner = change.isNew && !replaces ? await indexBehind(ask, name) : undefined;
      if (owner?.kind === "found" && owner.value !== textOf(change.index))
        return new RespError("the alias belongs to another index");
      const refusal = await updateAlias(ask, name, change.index);
      // The alias must not stay with its old index.
      return refusal !== undefined && isUnknownIndex(refusal) ? deleteAlias(ask, name) : refusal;
    }
    case "unalias":
      return deleteAlias(ask, name);
    case "drop":
      return dropIndex(ask, name);
  }
}
