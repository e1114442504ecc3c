import { latin1 } from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";
import { isLoggedRead } from "./logged-reads.ts";

/** A relative TTL is counted from the present time. An absolute one is a Unix time. */
export type TtlKind = "relative" | "absolute";

const FORMS = {
  relative: { argument: /^\S+ key (milli)?seconds\b/, option: /^[ep]x$/i },
  absolute: { argument: /^\S+ key unix-time-/, option: /^[ep]xat$/i },
} as const;
const OPTION_BYTES_MAX = "absttl".length;

const hasWord = (args: readonly Uint8Array[], word: RegExp): boolean =>
  args.some((arg) => arg.length <= OPTION_BYTES_MAX && word.test(latin1(arg)));

/**
 * Whether a command may set a TTL of this kind. The answer is derived from the command's syntax, so that it covers new
 * commands too. It errs toward true: a script may set any TTL, and a value may look like an option.
 */
export function maySetTtl(kind: TtlKind, spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (!spec.flags.includes("write") || isLoggedRead(spec)) return false;
  if (spec.commandsIn !== undefined)
    return [...spec.commandsIn(args)].some((one) => maySetTtl(kind, one.spec, one.args));
  if (spec.hasUndeclaredKeys === true) return true;
  if (spec.syntax.includes("EX seconds")) return hasWord(args.slice(1), FORMS[kind].option);
  // The payload of RESTORE may contain the expiry times of hash fields.
  if (spec.syntax.includes(" key ttl "))
    return kind === "absolute" || !(hasWord(args.slice(1, 2), /^0$/) || hasWord(args.slice(3), /^absttl$/i));
  return FORMS[kind].argument.test(spec.syntax);
}
