import { KIB, latin1, latin1Bytes } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";

/** MONITOR truncates an argument after this many bytes and reports how many it omitted. */
const MONITOR_ARG_BYTES_MAX: number = 4 * KIB;
/** MONITOR truncates a command after about this many bytes and reports how many arguments it omitted. */
const MONITOR_LINE_BYTES_MAX: number = 64 * KIB;
/**
 * MONITOR shows about this many bytes of the commands that one script calls, or all scripts of one EXEC. Further
 * commands are only counted.
 */
const SCRIPT_CALLS_BYTES_MAX: number = 1024 * KIB;

/** The commands that scripts have called, as MONITOR lines without a timestamp. */
export class ScriptCalls {
  readonly lines: string[] = [];
  /** The number of commands beyond the limit. */
  omitted = 0;
  /**
   * The distinct calls of FLUSHALL, FLUSHDB and SWAPDB that have taken effect, for the event log. Each has the selected
   * database, the command and its arguments, as in `0 swapdb 1 2`. They are reported even if the request is not traced.
   */
  databaseChanges: readonly string[] | undefined;
  #bytes = 0;

  called(database: number, argv: readonly Uint8Array[]): void {
    if (this.#bytes > SCRIPT_CALLS_BYTES_MAX) this.omitted += 1;
    else this.add(monitorLine(database, "lua", argv));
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
 * Attaches the calls to a reply. They travel with the reply but are not part of its encoding. A script that is run
 * again after a missing row therefore shows only its last run, and the calls reach the node whose client sent the
 * script.
 */
export const withScriptCalls = (reply: Reply, scriptCalls: ScriptCalls | undefined): TracedReply =>
  scriptCalls === undefined ? reply : { ...reply, scriptCalls };

/**
 * Returns the calls attached to the reply of a script, or of an EXEC with scripts. Returns undefined if none were
 * recorded.
 */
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

/** Returns the reply for a retry. Calls are attached only if the script has run for the very request that gets them. */
export function withoutScriptCalls(reply: TracedReply): Reply {
  if (scriptCallsOf(reply) === undefined) return reply;
  const { scriptCalls: _calls, ...plain } = reply;
  return plain.type === "array" ? { ...plain, items: plain.items.map(withoutScriptCalls) } : plain;
}

export function withDatabaseChanges(reply: Reply, changes: readonly string[]): Reply {
  const calls = scriptCallsOf(reply) ?? new ScriptCalls();
  // The empty list of a request that was not traced must not look complete.
  if (calls.lines.length === 0) calls.omitted += changes.length;
  calls.databaseChanges = changes;
  return withScriptCalls(reply, calls);
}

export const databaseChangesOf = (reply: TracedReply): readonly string[] | undefined =>
  reply.scriptCalls?.databaseChanges;

/** Formats a MONITOR line without its timestamp. `sender` is a client's address, or `lua`. */
export const monitorLine = (database: number, sender: string, argv: readonly Uint8Array[]): string =>
  `[${database} ${sender}]${quotedLine(argv)}`;

const ESCAPES: Readonly<Record<string, string>> = {
  "\n": "\\n",
  "\r": "\\r",
  "\t": "\\t",
  "\x07": "\\a",
  "\b": "\\b",
  '"': '\\"',
  "\\": "\\\\",
};

/** Quotes the arguments, and truncates the line if it becomes too long. */
function quotedLine(argv: readonly Uint8Array[]): string {
  let line = "";
  for (const [at, word] of argv.entries()) {
    if (line.length > MONITOR_LINE_BYTES_MAX) return `${line} "... (${argv.length - at} more arguments)"`;
    line += ` ${quoted(word)}`;
  }
  return line;
}

/** Quotes an argument with the escapes that redis-cli understands. */
function quoted(arg: Uint8Array): string {
  const more = arg.length - MONITOR_ARG_BYTES_MAX;
  if (more > 0) return `${quoted(arg.subarray(0, MONITOR_ARG_BYTES_MAX)).slice(0, -1)}... (${more} more bytes)"`;
  const text = latin1(arg).replace(
    /[^\x20-\x7e]|["\\]/g,
    (character) => ESCAPES[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
  return `"${text}"`;
}

const UNESCAPES: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(ESCAPES).map(([character, escaped]) => [escaped, character]),
);

/** The inverse of `monitorLine`. An argument that only looks truncated counts as truncated too. */
export function argumentsOfMonitorLine(line: string): { readonly argv: Uint8Array[]; readonly isTruncated: boolean } {
  const unescaped = (escaped: string): string =>
    UNESCAPES[escaped] ?? String.fromCharCode(Number.parseInt(escaped.slice(2), 16));
  const argv = Array.from(line.matchAll(/"((?:[^"\\]|\\.)*)"/g), ([, text = ""]) =>
    latin1Bytes(text.replace(/\\x..|\\./g, unescaped)),
  );
  return { argv, isTruncated: /\.\.\. \(\d+ more (bytes|arguments)\)"/.test(line) };
}
