import { type ErrorReply, err, FUNCTION_FLAGS } from "../commands/index.ts";

/** The parsed first line of a script, such as `#!lua flags=no-writes,allow-stale`. */
export interface Shebang {
  /** The length of the line, which is not passed to Lua. */
  readonly length: number;
  /**
   * False if the script has no shebang. Any variant of EVAL may then run it, and each of its calls is checked instead.
   */
  readonly declared: boolean;
  readonly noWrites: boolean;
  readonly allowsOom: boolean;
}

const NONE: Shebang = { length: 0, declared: false, noWrites: false, allowsOom: false };
/** Only `no-writes` and `allow-oom` have an effect. The other flags refer to states that a shard does not have. */
const FLAGS: ReadonlySet<string> = new Set(FUNCTION_FLAGS);
const HASH = 0x23;
const BANG = 0x21;
const NEW_LINE = 0x0a;
/** A line with all flags takes about 70 bytes. */
export const SHEBANG_BYTES_MAX = 1_024;

/** Parses the shebang of a script. The error texts are exactly those of Redis. */
export function shebangOf(text: Uint8Array, latin1: (bytes: Uint8Array) => string): Shebang | ErrorReply {
  if (text[0] !== HASH || text[1] !== BANG) return NONE;
  const length = text.subarray(0, SHEBANG_BYTES_MAX).indexOf(NEW_LINE);
  if (length < 0) return err("Invalid script shebang");
  const [engine = "", ...options] = latin1(text.subarray(0, length))
    .split(/\s+/)
    .filter((word) => word !== "");
  if (engine !== "#!lua") return err(`Unexpected engine in script shebang: ${engine}`);
  let noWrites = false;
  let allowsOom = false;
  for (const option of options) {
    if (!option.startsWith("flags=")) return err(`Unknown lua shebang option: ${option}`);
    for (const flag of option.slice("flags=".length).split(",")) {
      if (!FLAGS.has(flag)) return err(`Unexpected flag in script shebang: ${flag}`);
      if (flag === "no-writes") noWrites = true;
      if (flag === "allow-oom") allowsOom = true;
    }
  }
  return { length, declared: true, noWrites, allowsOom };
}
