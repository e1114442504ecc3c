import { describeBytes } from "../../remote/types.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import type { KeyTally, LeftOut } from "./record.ts";
import type { StoredScripts } from "./scripts.ts";
import type { Written } from "./write.ts";

export const countOfKeys = (keys: number): string => countOf(keys, "key");

/** `(3.2 s, 31,000 keys/s)` */
export function pace(keys: number, startedMs: number): string {
  const seconds = (performance.now() - startedMs) / 1000;
  return `(${seconds.toFixed(1)} s, ${formatNumber(Math.round(keys / seconds))} keys/s)`;
}

/** `: "a", "b" in database 2, and 7 more` */
function names({ named, count: total }: KeyTally): string {
  if (named.length === 0) return "";
  const shown = named.map(
    ({ key, database }) => describeBytes(key) + (database === 0 ? "" : ` in database ${database}`),
  );
  return `: ${shown.join(", ")}${total > named.length ? `, and ${formatNumber(total - named.length)} more` : ""}`;
}

/** One line for each reason. */
export const describeLeftOut = ({ byReason }: LeftOut, label = "left out"): string =>
  [...byReason].map(([reason, keys]) => `${label}: ${countOfKeys(keys.count)} (${reason})${names(keys)}\n`).join("");

export function describeScripts({ texts, refusal }: StoredScripts): string {
  if (refusal !== undefined) return `left out: the scripts of SCRIPT LOAD: ${refusal}\n`;
  return texts.length === 0 ? "" : `with ${countOf(texts.length, "script")}\n`;
}

export const describeUsers = (users: number): string => (users === 0 ? "" : `with ${countOf(users, "user")}\n`);

/** One line for each outcome other than being stored. */
export function describeWritten({ existing, expired, differing, leftOut }: Written): string {
  let text = "";
  if (existing > 0) text += `already present: ${countOfKeys(existing)}\n`;
  if (expired > 0) text += `already expired: ${countOfKeys(expired)}\n`;
  if (differing.count > 0) {
    text += `kept with a different value or TTL: ${countOfKeys(differing.count)}${names(differing)}. `;
    text += "Use --replace to overwrite such keys, or --skip-existing to accept them.\n";
  }
  return text + describeLeftOut(leftOut);
}
