/* The commands with which a search module logs the creation and the removal of an index. */

import { type IndexArgs, ONLY_DATABASE_0, whyIndexRefused } from "../data/index.ts";
import { keyword } from "./rewrite.ts";

/** It runs by itself, and may run twice. The target may have a later definition, which was read from the source. */
export type IndexAction =
  | { readonly kind: "index"; readonly name: Uint8Array; readonly definition?: IndexArgs }
  /** A replay that skips the command must drop the index `outdates`, whose schema would be incomplete. */
  | { readonly kind: "unsupported"; readonly reason: string; readonly outdates?: Uint8Array };

/** Masters log the variants that do not fail when they are repeated. Those of a cluster may begin with an underscore. */
const INDEX_COMMAND = /^_?ft\._?(create|dropindex|drop|alter)(?:ifnx|ifx)?$/;

export const isIndexCommand = (name: string): boolean => INDEX_COMMAND.test(name);

/** Returns undefined if the command means nothing for the target. */
export function indexActionOf(
  command: string,
  [, name, ...rest]: readonly Uint8Array[],
  isInDatabase0: boolean,
): IndexAction | undefined {
  const verb = INDEX_COMMAND.exec(command)?.[1];
  const unsupported = (reason: string): IndexAction => ({ kind: "unsupported", reason });
  if (name === undefined) return unsupported(`${command.toUpperCase()} has a wrong number of arguments`);
  if (verb === "create") {
    const reason = isInDatabase0 ? whyIndexRefused([name, ...rest]) : ONLY_DATABASE_0;
    return reason === undefined ? { kind: "index", name, definition: [name, ...rest] } : unsupported(reason);
  }
  if (verb === "alter") {
    const reason = "sherd cannot add fields to an index";
    return isInDatabase0 ? { kind: "unsupported", reason, outdates: name } : unsupported(reason);
  }
  const options = rest.map(keyword);
  const keepsDocuments =
    options.some((option) => option.endsWith("keepdocs")) || (verb === "dropindex" && !options.includes("dd"));
  // The target's index may be missing or newer, so it cannot tell which keys the source has deleted.
  if (!keepsDocuments) return unsupported("the command deletes the documents of an index without naming them");
  return isInDatabase0 ? { kind: "index", name } : undefined;
}
