import { latin1, runToEnd } from "../../../../base/index.ts";
import { RDB_TARGETS } from "../../../../rdb/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { DELETES } from "../../machinery/events/rules.ts";
import { type ErrorReply, err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { defineInternalCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, NIL, ONE, ONE_KEY, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { versionOf } from "../transactions/watch.ts";
import { dumpValue } from "./dump.ts";

/* The arguments of MIGRATE, and its two steps on a shard. `connection/handlers/migrate.ts` runs the command. */

type Args = readonly Uint8Array[];

export interface MigrateOptions {
  readonly host: string;
  readonly port: number;
  readonly database: Uint8Array;
  readonly timeoutMs: number;
  readonly keepsSource: boolean;
  readonly replaces: boolean;
  /** The arguments of AUTH at the target, if any. */
  readonly credentials: Args;
  readonly keys: Args;
}

const FIRST_OPTION = 5;
const CREDENTIAL_COUNTS: ReadonlyMap<string, number> = new Map([
  ["auth", 1],
  ["auth2", 2],
]);
/** As in Redis, this replaces a timeout that is not positive. */
const TIMEOUT_MS_DEFAULT = 1_000;
const TIMEOUT_MS_MAX = 3_600_000;
const HOST_BYTES_MAX = 255;
/** Host names and IPv4 addresses have the first form. An IPv6 address has the second, and may name an interface. */
const HOST = /^(?:\w[\w.-]*|[\da-f]*:[\da-f]*:[\da-f:.]*(?:%[\w.-]+)?)$/i;
const INVALID_HOST = err(
  `the host must be a host name or an IP address of at most ${HOST_BYTES_MAX} bytes, without a port, brackets or a scheme`,
);

/** Returns the position of the option KEYS, or the number of arguments. A password may be that word too. */
function keysOptionAt(args: Args): number {
  let at = FIRST_OPTION;
  while (at < args.length && word(arg(args, at)) !== "keys")
    at += 1 + (CREDENTIAL_COUNTS.get(word(arg(args, at))) ?? 0);
  return Math.min(at, args.length);
}

export function migratedKeys(args: Args): Args {
  const at = keysOptionAt(args);
  return at < args.length ? args.slice(at + 1) : args.slice(2, 3);
}

export function parseMigrate(args: Args): MigrateOptions | ErrorReply {
  let [keepsSource, replaces] = [false, false];
  let credentials: Args = [];
  const end = keysOptionAt(args);
  for (let at = FIRST_OPTION; at < end; at += 1) {
    const option = word(arg(args, at));
    const count = CREDENTIAL_COUNTS.get(option);
    if (option === "copy") keepsSource = true;
    else if (option === "replace") replaces = true;
    else if (count !== undefined && at + count < end) {
      credentials = args.slice(at + 1, at + 1 + count);
      at += count;
    } else return SYNTAX_ERROR;
  }
  if (end < args.length && arg(args, 2).length > 0)
    return err("When using MIGRATE KEYS option, the key argument must be set to the empty string");
  const [port, database, timeout] = [1, 3, 4].map((at) => parseInt64(arg(args, at)));
  if (port === undefined || database === undefined || timeout === undefined) return NOT_AN_INTEGER;
  if (port < 1 || port > 0xffff) return err("the port must be between 1 and 65535");
  if (arg(args, 0).length > HOST_BYTES_MAX || !HOST.test(latin1(arg(args, 0)))) return INVALID_HOST;
  const timeoutMs = timeout > 0 ? Math.min(Number(timeout), TIMEOUT_MS_MAX) : TIMEOUT_MS_DEFAULT;
  const target = { host: latin1(arg(args, 0)), port: Number(port), database: arg(args, 3) };
  return { ...target, timeoutMs, keepsSource, replaces, credentials, keys: migratedKeys(args) };
}

export const migrateSteps: Readonly<Record<"read" | "delete", CommandSpec>> = {
  /**
   * Takes a key and an `RdbTarget`. Replies with the payload, the TTL in milliseconds (0 for none) and the key's
   * version, or with null if the key does not exist.
   */
  read: defineInternalCommand({
    name: "migrate.read",
    opcode: 622,
    level: 3,
    arity: 3,
    flags: ["readonly"],
    keys: ONE_KEY,
    run(context, slot, args) {
      const key = arg(args, 0);
      const row = context.get(slot, key);
      if (row === undefined) abortCommand();
      const target = RDB_TARGETS.find((one) => one === word(arg(args, 1))) ?? "redis";
      const payload = row === null ? undefined : runToEnd(dumpValue(context, slot, key, row, target));
      if (row === null || payload === undefined) return NIL;
      const ttlMs = row.expiresAtMs === 0 ? 0 : Math.max(1, row.expiresAtMs - context.nowMs);
      return array([bulk(payload), integer(ttlMs), integer(versionOf(context, slotFor(slot, key), row))]);
    },
  }),
  /**
   * Takes a key and a version, and deletes the key if it still has that version. Replies with 1 if it did, with 0 if
   * the key has changed, and with null if the key does not exist.
   */
  delete: defineInternalCommand({
    name: "migrate.delete",
    opcode: 623,
    level: 3,
    arity: 3,
    flags: ["write"],
    events: DELETES,
    keys: ONE_KEY,
    run(context, slot, args) {
      const key = arg(args, 0);
      const row = context.metadata(slot, key);
      if (row === undefined) abortCommand();
      if (row === null) return NIL;
      if (Number(parseInt64(arg(args, 1))) !== versionOf(context, slotFor(slot, key), row)) return ZERO;
      context.delete(slot, key);
      return ONE;
    },
  }),
};
