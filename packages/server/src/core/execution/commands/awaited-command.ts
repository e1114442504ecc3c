import { parseInt64 } from "./machinery/arguments/integer-text.ts";
import { isWord } from "./machinery/arguments/keywords.ts";
import { array, bulk, bulkText } from "./machinery/replies/replies.ts";
import { commandByName } from "./table.ts";
import type { CommandSpec, Reply } from "./types.ts";

/** The arguments of SHERD.AWAIT. */
export interface AwaitedCommand {
  readonly waitedMs: number;
  /** An attempt has found nothing, so the wait begins without a look at the keys. */
  readonly isResumed: boolean;
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
}

/** Returns undefined unless the arguments have a valid time, and name a command that can block. */
export function parseAwait([waited, ...rest]: readonly Uint8Array[]): AwaitedCommand | undefined {
  const waitedMs = waited && parseInt64(waited);
  const isResumed = rest[0] !== undefined && isWord(rest[0], "resume");
  const [name, ...args] = isResumed ? rest.slice(1) : rest;
  const spec = name && commandByName(name);
  if (waitedMs === undefined || waitedMs < 0n || spec?.blocks === undefined) return undefined;
  return { waitedMs: Number(waitedMs), isResumed, spec, args };
}

/** Builds the reply to SHERD.AWAIT that has the arguments which its client must send next. */
export const awaitReply = (kind: "attempt" | "command", args: readonly Uint8Array[]): Reply =>
  array([bulkText(kind), ...args.map((arg) => bulk(arg))]);
