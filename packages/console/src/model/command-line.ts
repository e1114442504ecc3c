import { RespError, RespMap, RespPush, type RespValue } from "@sherd/client/protocol";
import { splitInline } from "../../../server/src/core/execution/resp/inline.ts";
import { escaped, preview, utf8, utf8Bytes } from "./bytes.ts";

/** A longer reply is cut off, because the browser would take seconds to lay it out. */
const LINES_MAX = 2_000;
const CHARACTERS_MAX = 256 * 1024;
const STRING_BYTES_MAX = 16 * 1024;
const TEXT_BYTES_MAX = 1024 * 1024;

/** The transcript could not show more commands with their replies. */
const COMMANDS_MAX = 250;

export interface TypedCommand {
  readonly line: string;
  readonly args: readonly Uint8Array[];
}

/**
 * Returns one command for each line that is not empty, split as in redis-cli. It throws if any line is invalid, because
 * the lines after an open quotation mark are probably meant as text.
 */
export function commandsIn(text: string): TypedCommand[] {
  const commands = text.split(/\r\n?|\n/).flatMap((line, at) => {
    const args = splitInline(utf8Bytes(line));
    if (args !== undefined) return args.length === 0 ? [] : [{ line, args }];
    throw new Error(
      `Nothing was run: a quotation mark in line ${at + 1} is not closed, or is not followed by a space.`,
    );
  });
  if (commands.length > COMMANDS_MAX)
    throw new Error(`Nothing was run: the console takes ${COMMANDS_MAX} commands at a time. Use redis-cli for more.`);
  return commands;
}

export const deletesAllKeys = ({ args: [name] }: TypedCommand): boolean => /^flush(all|db)$/i.test(textOf(name));

/** Returns the line without the passwords in it, for the transcript and the history. */
export const redacted = (line: string): string =>
  line.replace(
    /^(\s*["']?(?:auth|hello\s.*?auth|migrate\s.*?auth2?|acl\s+setuser\s+\S+|config\s+set\s.*?pass)["']?)\s.*/is,
    "$1 …",
  );

export interface CommandDoc {
  /** In upper case, such as `GET` or `CONFIG SET`. */
  readonly name: string;
  readonly syntax: string;
  readonly summary: string;
}

function pairsOf(reply: RespValue | undefined): (readonly [string, RespValue])[] {
  const items = Array.isArray(reply) ? (reply as RespValue[]) : [];
  return items.flatMap((name, at) => (at % 2 === 0 ? [[textOf(name), items[at + 1] ?? null] as const] : []));
}

const textOf = (value: RespValue | undefined): string => (value instanceof Uint8Array ? utf8(value) : "");

/** Reads the RESP2 reply of COMMAND DOCS. */
export function docsOf(reply: RespValue | undefined): CommandDoc[] {
  return pairsOf(reply).flatMap(([name, doc]) => {
    const fields = new Map(pairsOf(doc));
    const [syntax, summary] = [textOf(fields.get("syntax")), textOf(fields.get("summary"))];
    return [{ name: name.replace("|", " ").toUpperCase(), syntax, summary }, ...docsOf(fields.get("subcommands"))];
  });
}

export interface Completion {
  /** The commands, subcommands or options that begin with the last word of the line. */
  readonly words: readonly string[];
  /** The command of the line, if it is known. */
  readonly doc: CommandDoc | undefined;
}

export function complete(line: string, docs: readonly CommandDoc[]): Completion {
  const typed = line.trimStart().toUpperCase().split(/\s+/);
  const last = typed.at(-1) as string;
  const named = (length: number): CommandDoc | undefined =>
    docs.find(({ name }) => name === typed.slice(0, length).join(" "));
  const doc = named(2) ?? named(1);
  const before = typed.length === 1 ? "" : `${typed.slice(0, -1).join(" ")} `;
  const names = docs.filter(({ name }) => name.startsWith(before)).map(({ name }) => name.slice(before.length));
  const options = doc?.syntax.slice(doc.name.length).match(/\b[A-Z][A-Z0-9_-]+\b/g) ?? [];
  const known = names.length > 0 ? names.filter((name) => !name.includes(" ")) : options;
  const mayBeEmpty = typed.length === 2 && names.length > 0;
  const words = last === "" && !mayBeEmpty ? [] : [...new Set(known)].filter((word) => word.startsWith(last)).sort();
  return { words, doc };
}

export const withLastWord = (line: string, word: string): string =>
  `${line.slice(0, line.search(/(?<!\S)\S*$/))}${word} `;

/** The commands whose reply is a text of several lines. */
const REPLIES_WITH_TEXT = /^\s*(info|lolwut|client\s+(list|info)|cluster\s+(info|nodes)|\w+\s+doctor)\b/i;

/** Formats the reply to a line as redis-cli does. */
export function replyText(reply: RespValue, line = ""): string {
  if (reply instanceof Uint8Array && reply.length <= TEXT_BYTES_MAX && REPLIES_WITH_TEXT.test(line)) {
    const lines = utf8(reply).trimEnd().split(/\r?\n/);
    return lines.map((one) => escaped(utf8Bytes(one))).join("\n");
  }
  const lines: string[] = [];
  let characters = 0;
  for (const one of linesOf(reply)) {
    if (lines.length === LINES_MAX || characters >= CHARACTERS_MAX) {
      return `${lines.join("\n")}\n(only the first ${lines.length} lines are shown)`;
    }
    characters += one.length;
    lines.push(one);
  }
  return lines.join("\n");
}

function* linesOf(reply: RespValue): Generator<string> {
  if (reply === null) yield "(nil)";
  else if (reply instanceof Uint8Array) yield `"${preview(reply, STRING_BYTES_MAX).replaceAll('"', '\\"')}"`;
  else if (reply instanceof RespError) yield `(error) ${reply.message}`;
  else if (typeof reply === "string") yield reply;
  else if (typeof reply === "boolean") yield `(${reply})`;
  else if (typeof reply !== "object") yield `(${Number.isInteger(Number(reply)) ? "integer" : "double"}) ${reply}`;
  else {
    const items = reply instanceof RespMap ? reply.entries.flat() : reply instanceof RespPush ? reply.items : reply;
    if (items.length === 0) yield "(empty array)";
    for (const [at, item] of items.entries()) {
      let label = `${at + 1}) `.padStart(`${items.length}) `.length);
      for (const line of linesOf(item)) {
        yield label + line;
        label = " ".repeat(label.length);
      }
    }
  }
}
