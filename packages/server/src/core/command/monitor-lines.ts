import { latin1 } from "../base/index.ts";
import type { Reply } from "./types.ts";

const KIB = 1024;
/** So much of an argument is shown; what is beyond is only counted. */
const MONITOR_ARG_BYTES_MAX: number = 4 * KIB;
/** About so much of a command is shown; further arguments are only counted. */
const MONITOR_LINE_BYTES_MAX: number = 64 * KIB;
/** About so much is shown of the commands that one script calls, or the scripts of one EXEC. The rest is only counted. */
export const SCRIPT_CALLS_BYTES_MAX: number = 1024 * KIB;

/** The commands that scripts called, as lines of MONITOR without their time. */
export class ScriptCalls {
  readonly lines: string[] = [];
  /** Commands beyond the limit. */
  omitted = 0;
  #bytes = 0;

  called(database: number, words: readonly Uint8Array[]): void {
    if (this.#bytes > SCRIPT_CALLS_BYTES_MAX) this.omitted += 1;
    else this.add(monitorLine(database, "lua", words));
  }

  add(line: string): void {
    if (this.#bytes > SCRIPT_CALLS_BYTES_MAX) {
      this.omitted += 1;
      return;
    }
    this.lines.push(line);
    this.#bytes += line.length;
  }
}

type TracedReply = Reply & { readonly scriptCalls?: ScriptCalls };

/**
 * The calls travel with the reply, but are no part of its encoding. A script that runs again for a missing row therefore shows only
 * its last run, and the calls reach the node whose client sent the script.
 */
export const withScriptCalls = (reply: Reply, scriptCalls: ScriptCalls | undefined): TracedReply =>
  scriptCalls === undefined ? reply : { ...reply, scriptCalls };

/** The calls behind the reply of a script, or of an EXEC with scripts. Undefined if none were recorded. */
export function scriptCallsOf(reply: TracedReply): ScriptCalls | undefined {
  if (reply.scriptCalls !== undefined || reply.type !== "array") return reply.scriptCalls;
  let all: ScriptCalls | undefined;
  for (const { scriptCalls } of reply.items as readonly TracedReply[]) {
    if (scriptCalls === undefined) continue;
    all ??= new ScriptCalls();
    for (const line of scriptCalls.lines) all.add(line);
    all.omitted += scriptCalls.omitted;
  }
  return all;
}

/** A line of MONITOR without its time. `sender` is a client's address, or `lua`. */
export const monitorLine = (database: number, sender: string, words: readonly Uint8Array[]): string =>
  `[${database} ${sender}]${quotedLine(words)}`;

const ESCAPES: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\x07": "\\a",
  "\b": "\\b",
  '"': '\\"',
  "\\": "\\\\",
};

/** Cut where it becomes too long to be read. */
function quotedLine(words: readonly Uint8Array[]): string {
  let line = "";
  for (const [at, word] of words.entries()) {
    if (line.length > MONITOR_LINE_BYTES_MAX) return `${line} "... (${words.length - at} more arguments)"`;
    line += ` ${quoted(word)}`;
  }
  return line;
}

/** An argument in quotes, with the escapes that redis-cli reads. */
function quoted(arg: Uint8Array): string {
  const more = arg.length - MONITOR_ARG_BYTES_MAX;
  if (more > 0) return `${quoted(arg.subarray(0, MONITOR_ARG_BYTES_MAX)).slice(0, -1)}... (${more} more bytes)"`;
  const text = latin1(arg).replace(
    /[^\x20-\x7e]|["\\]/g,
    (character) => ESCAPES[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
  return `"${text}"`;
}
