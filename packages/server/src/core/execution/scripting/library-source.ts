/** Parses a library's first line and the functions that it registers. The error texts are those of Valkey. */

import { latin1 } from "../../base/index.ts";
import { type ErrorReply, err, type LibraryFunction, type Reply } from "../commands/index.ts";
import { splitInline } from "../resp/index.ts";
import { LIBRARY_NAME_BYTES_MAX } from "./limits.ts";
import { SHEBANG_BYTES_MAX } from "./shebang.ts";

/** The parsed first line of a library, such as `#!lua name=jobs`. */
export interface LibraryHeader {
  readonly name: string;
  /** The length of the line, which is not passed to Lua. */
  readonly length: number;
}

const NAME = /^\w+$/;
const INVALID_HEADER = err("Invalid library metadata");
const NAME_TOO_LONG = err(`Library names can be at most ${LIBRARY_NAME_BYTES_MAX} characters long`);
const invalidName = (what: string): ErrorReply =>
  err(`${what} names can only contain letters, numbers, or underscores(_) and must be at least one character long`);

export function libraryHeaderOf(code: Uint8Array): LibraryHeader | ErrorReply {
  const start = latin1(code.subarray(0, SHEBANG_BYTES_MAX));
  if (!start.startsWith("#!")) return err("Missing library metadata");
  const length = start.indexOf("\n");
  const [engine, ...options] = (length < 0 ? [] : (splitInline(code.subarray(0, length)) ?? [])).map(latin1);
  if (engine === undefined) return INVALID_HEADER;
  let name: string | undefined;
  for (const option of options) {
    if (!/^name=/i.test(option)) return err(`Invalid metadata value given: ${option.replace(/[\r\n]/g, " ")}`);
    if (name !== undefined) return err("Invalid metadata value, name argument was given multiple times");
    name = option.slice("name=".length);
  }
  if (name === undefined) return err("Library name was not given");
  if (!NAME.test(name)) return invalidName("Library");
  if (name.length > LIBRARY_NAME_BYTES_MAX) return NAME_TOO_LONG;
  if (engine.toLowerCase() !== "#!lua") return err(`Engine '${engine.slice(2).replace(/[\r\n]/g, " ")}' not found`);
  return { name, length };
}

type ReplyOf<Type extends Reply["type"]> = Extract<Reply, { readonly type: Type }>;

/** `registered` is the module's description of the functions (`packages/lua/src/library.h`). */
export function registeredFunctions(registered: Reply): LibraryFunction[] | ErrorReply {
  const functions: LibraryFunction[] = [];
  const names = new Set<string>();
  for (const one of (registered as ReplyOf<"array">).items) {
    const [given, description, flags] = (one as ReplyOf<"array">).items as [ReplyOf<"bulk">, Reply, ReplyOf<"integer">];
    const name = latin1(given.bytes);
    if (!NAME.test(name)) return invalidName("Function");
    if (names.has(name)) return err("Function already exists in the library");
    names.add(name);
    functions.push({
      name,
      description: description.type === "bulk" ? description.bytes : null,
      flags: Number(flags.value),
    });
  }
  return functions.length === 0 ? err("No functions registered") : functions;
}
