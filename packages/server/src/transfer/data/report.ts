import { LOADED_SCRIPTS_MAX, SCRIPT_TEXTS_BYTES_MAX } from "../../core/execution/scripting/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import { encodeBytes } from "./export-file/json-bytes.ts";
import type { StoredScripts } from "./extras/scripts.ts";
import type { KeyTally, LeftOut } from "./record.ts";
import type { Written } from "./writing/write.ts";

export const countOfKeys = (keys: number): string => countOf(keys, "key");

/** `(3.2 s, 31,000 keys/s)` */
export function pace(keys: number, startedMs: number): string {
  const seconds = (performance.now() - startedMs) / 1000;
  return `(${seconds.toFixed(1)} s, ${formatNumber(Math.round(keys / seconds))} keys/s)`;
}

/** `: "a", "b" in database 2, and 7 more` */
export function describeNames({ named, count: total }: Pick<KeyTally, "named" | "count">): string {
  if (named.length === 0) return "";
  const shown = named.map(
    ({ key, database }) => describeBytes(key) + (database === 0 ? "" : ` in database ${database}`),
  );
  return `: ${shown.join(", ")}${total > named.length ? `, and ${formatNumber(total - named.length)} more` : ""}`;
}

export const tallyFields = ({ count, named }: KeyTally): object => ({
  count,
  keys: named.map(({ database, key }) => ({ database, key: encodeBytes(key) })),
});

/** One line for each reason. */
export const describeLeftOut = ({ byReason }: LeftOut, label = "left out"): string =>
  [...byReason]
    .map(([reason, keys]) => `${label}: ${countOfKeys(keys.count)} (${reason})${describeNames(keys)}\n`)
    .join("");

const TOO_MANY_SCRIPTS =
  ", more than a shard keeps. A sherd that loads them evicts some, which clients must load again.";

export function describeScripts({ texts, refusal }: StoredScripts): string {
  if (refusal !== undefined) return `left out: the scripts of SCRIPT LOAD: ${refusal}\n`;
  const bytes = texts.reduce((sum, { length }) => sum + length, 0);
  // Shards that have evicted different scripts can together have more than one of them holds.
  const fits = texts.length <= LOADED_SCRIPTS_MAX && bytes <= SCRIPT_TEXTS_BYTES_MAX;
  return texts.length === 0 ? "" : `with ${countOf(texts.length, "script")}${fits ? "" : TOO_MANY_SCRIPTS}\n`;
}

export const describeUsers = (users: number): string => (users === 0 ? "" : `with ${countOf(users, "user")}\n`);

/** One line for each outcome other than being stored or differing. */
export function describeWritten({ existing, expired, leftOut }: Written): string {
  let text = "";
  if (existing > 0) text += `already present: ${countOfKeys(existing)}\n`;
  if (expired > 0) text += `already expired: ${countOfKeys(expired)}\n`;
  return text + describeLeftOut(leftOut);
}
