import { latin1, latin1Bytes, USERS_MAX } from "../../base/index.ts";
import { hashPasswordModifier, userName } from "./rules.ts";
import type { Secrets } from "./secrets.ts";
import { changeRules, ruleWarnings, type StoredUser } from "./user.ts";

/**
 * Parses a Redis ACL file: one line `user NAME RULE ...` per user. Empty lines and lines that start with `#` are
 * skipped. An error has a line number and never includes a password.
 */
export function parseAclFile(
  bytes: Uint8Array,
  secrets: Secrets,
  warn?: (line: number, warning: string) => void,
): { readonly users: readonly StoredUser[] } | { readonly line: number; readonly problem: string } {
  const users: StoredUser[] = [];
  for (const [at, text] of latin1(bytes).split("\n").entries()) {
    // `trim` would treat the last UTF-8 byte of `à` as a space, and that byte may end a password.
    const words = text.replace(/^[ \t]+|[ \t\r]+$/g, "").split(/[ \t]+/);
    if (words[0] === "" || words[0]?.startsWith("#") === true) continue;
    const wrong = (problem: string): { line: number; problem: string } => ({ line: at + 1, problem });
    if (words[0] !== "user") return wrong("a line must start with 'user', or with '#' for a comment");
    const name = userName(latin1Bytes(words[1] ?? ""));
    if (name === undefined) return wrong("the user name is missing or invalid");
    if (users.some((other) => other.name === name)) return wrong("the user is defined twice");
    if (users.length >= USERS_MAX) return wrong(`there are more than ${USERS_MAX} users`);
    const modifiers = words.slice(2).map((word) => hashPasswordModifier(latin1Bytes(word), secrets));
    const changed = changeRules(undefined, modifiers);
    // Report the position, not the text: the text may be part of a password that contains a space.
    if ("problem" in changed) return wrong(`${changed.problem} (word ${changed.at + 3} of the line)`);
    for (const warning of ruleWarnings(modifiers)) warn?.(at + 1, warning);
    users.push({ name, rules: changed.rules });
  }
  return { users };
}
