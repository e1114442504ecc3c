import { SherdError, utf8Bytes } from "../core/base/index.ts";
import { parseAclFile } from "../core/execution/acl/index.ts";
import { type UserInfo, usersProblem } from "../core/replication/cluster/index.ts";
import { hiddenDifferenceOf } from "../platform/invisible-characters.ts";
import { placeholderProblemOf, placeholderWarningOf } from "../platform/placeholders.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { readTextFile } from "../platform/text-file.ts";

export interface AclFile {
  readonly users: readonly UserInfo[];
  /** Warnings about suspicious words, and about rules that allow less than in Redis. They never quote a password. */
  readonly warnings: readonly string[];
}

/** `namedBy` is the setting that provided the path. Throws SHERD_CONFIG_INVALID with the file and line. */
export function readAclFile(path: string, namedBy?: string): AclFile {
  const text = readTextFile(path, { code: "SHERD_CONFIG_INVALID", namedBy });
  refusePlaceholders(text, path);
  const odd = suspiciousWords(text);
  const warnings = odd.map(({ line, column, oddity }) => `${path}:${line}:${column}: this word ${oddity}`);
  const parsed = parseAclFile(utf8Bytes(text), platformSecrets, (line, warning) =>
    warnings.push(`${path}:${line}: ${warning}`),
  );
  if ("problem" in parsed) {
    const cause = odd.find(({ line }) => line === parsed.line);
    const hint = cause === undefined ? "" : `; the word at column ${cause.column} ${cause.oddity}`;
    throw new SherdError("SHERD_CONFIG_INVALID", `${path}:${parsed.line}: ${parsed.problem}${hint}.`);
  }
  const problem = usersProblem(parsed.users);
  if (problem !== undefined) throw new SherdError("SHERD_CONFIG_INVALID", `${path}: ${problem}.`);
  if (parsed.users.length === 0) warnings.push(`${path}: the file defines no users`);
  return { users: parsed.users, warnings };
}

function refusePlaceholders(text: string, path: string): void {
  for (const [at, line] of text.split("\n").entries()) {
    if (/^[ \t]*#/.test(line)) continue;
    for (const [, password = ""] of line.matchAll(/[ \t]>(\S+)/g)) {
      const problem = placeholderProblemOf(password);
      if (problem !== undefined) throw new SherdError("SHERD_CONFIG_INVALID", `${path}:${at + 1}: ${problem}.`);
    }
  }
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
      const hidden = hiddenDifferenceOf(word);
      const oddity =
        hidden === undefined ? placeholderWarningOf(word) : `may contain an unintended character: ${hidden}`;
      if (oddity !== undefined) odd.push({ line: at + 1, column: index + whole.length - word.length + 1, oddity });
    }
  }
  return odd;
}
