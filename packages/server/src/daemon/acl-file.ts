import { SherdError, utf8Bytes } from "../core/base/index.ts";
import { parseAclFile } from "../core/execution/acl/index.ts";
import { type UserInfo, usersProblem } from "../core/replication/cluster/index.ts";
import { hiddenDifferenceOf } from "../platform/invisible-characters.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { readTextFile } from "../platform/text-file.ts";

export interface AclFile {
  readonly users: readonly UserInfo[];
  /** Warnings about suspicious characters in names, passwords and patterns. They never quote the text. */
  readonly warnings: readonly string[];
}

/** `namedBy` is the setting that provided the path. Throws SHERD_CONFIG_INVALID with the file and line. */
export function readAclFile(path: string, namedBy?: string): AclFile {
  const text = readTextFile(path, { code: "SHERD_CONFIG_INVALID", namedBy });
  const odd = suspiciousWords(text);
  const suspicion = "may contain an unintended character";
  const parsed = parseAclFile(utf8Bytes(text), platformSecrets);
  if ("problem" in parsed) {
    const cause = odd.find(({ line }) => line === parsed.line);
    const hint = cause === undefined ? "" : `; the word at column ${cause.column} ${suspicion}: ${cause.oddity}`;
    throw new SherdError("SHERD_CONFIG_INVALID", `${path}:${parsed.line}: ${parsed.problem}${hint}.`);
  }
  const problem = usersProblem(parsed.users);
  if (problem !== undefined) throw new SherdError("SHERD_CONFIG_INVALID", `${path}: ${problem}.`);
  const warnings = odd.map(
    ({ line, column, oddity }) => `${path}:${line}:${column}: this word ${suspicion}: ${oddity}`,
  );
  if (parsed.users.length === 0) warnings.push(`${path}: the file defines no users`);
  return { users: parsed.users, warnings };
}

interface SuspiciousWord {
  readonly line: number;
  readonly column: number;
  readonly oddity: string;
}

function suspiciousWords(text: string): SuspiciousWord[] {
  const odd: SuspiciousWord[] = [];
  for (const [at, line] of text.split("\n").entries()) {
    if (/^[ \t]*#/.test(line)) continue;
    // The `>` or `<` before a password is not part of the password.
    for (const { 1: word = "", index, 0: whole } of line.matchAll(/[<>]?([^ \t]+)/g)) {
      const oddity = hiddenDifferenceOf(word);
      if (oddity !== undefined) odd.push({ line: at + 1, column: index + whole.length - word.length + 1, oddity });
    }
  }
  return odd;
}
