import { setTimeout as sleep } from "node:timers/promises";
import { RespError, type RespValue } from "@sherd/client";
import { DATABASES, SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import { listOf, type Store } from "../data/index.ts";
import { type ExpiryMode, NOTHING_HELD } from "./held-ttls.ts";
import { releaseTtls } from "./release-ttls.ts";
import type { Scope } from "./scope.ts";

/*
 * Keeps the target from expiring anything during a replay.
 *
 * A replayed command must find its keys as they were at the source, however late it arrives. If the target let a key
 * expire whose TTL the source has renewed meanwhile, the renewal would find nothing. So, like a Redis replica, the
 * target leaves expiry to the source, which logs a DEL for each key that expires.
 */

/** A target that looks empty may have expired keys, which it deletes in the background. The wait is for those. */
const EMPTY_WAIT_MS_MAX = 60_000;
const EMPTY_RETRY_MS = 1_000;
const ANY_KEY = Buffer.alloc(0);

const change = (target: Store, action: "SUSPEND" | "RESUME", { only }: Scope): Promise<RespValue> =>
  target.call(ANY_KEY, ["SHERD.EXPIRY", action, ...(only === undefined ? [] : [String(only.to)])]);

const failure = (what: string, target: Store, { message }: RespError): SherdError =>
  new SherdError("SHERD_OPERATION_FAILED", `${what} at ${target.name}: ${sentence(message)}`);

/** Returns the reason if the target cannot suspend expiry. */
async function trySuspend(target: Store, scope: Scope): Promise<string | undefined> {
  if (target.topology.kind !== "sherd") return "it is not a sherd cluster";
  for (const untilMs = performance.now() + EMPTY_WAIT_MS_MAX; ; await sleep(EMPTY_RETRY_MS)) {
    const reply = await change(target, "SUSPEND", scope);
    if (!(reply instanceof RespError)) return undefined;
    if (reply.kind === "NOPERM") return "the user lacks the ACL rule +sherd.expiry";
    if (reply.kind !== "CONFLICT" || performance.now() >= untilMs) throw failure("suspending expiry", target, reply);
  }
}

/** Call this before the first key is stored. The scope's databases must be empty. */
export async function suspendExpiry(target: Store, scope: Scope, notify: (line: string) => void): Promise<ExpiryMode> {
  const reason = await trySuspend(target, scope);
  if (reason === undefined) return "suspended";
  notify(
    `${target.name} cannot suspend expiry, because ${reason}. Its TTLs are 1,100 years too long until the migration is finished.\n`,
  );
  return NOTHING_HELD;
}

/** Returns a sentence if the replay relies on a suspension that the target no longer has. */
export async function describeLostSuspension(
  target: Store,
  { only }: Scope,
  mode: ExpiryMode | undefined,
): Promise<string | undefined> {
  if (mode !== "suspended") return undefined;
  const reply = await target.call(ANY_KEY, ["SHERD.EXPIRY", "STATUS"]);
  if (reply instanceof RespError) throw failure("reading the state of expiry", target, reply);
  if (only === undefined ? listOf(reply).length === DATABASES : listOf(reply).includes(only.to)) return undefined;
  return `Expiry is no longer suspended at ${target.name}, so it may lack keys whose TTL the source has renewed.`;
}

/** Lets keys expire at their real times. `modes` has one item for each checkpoint. It can be repeated. */
export async function resumeExpiry(target: Store, scope: Scope, modes: readonly ExpiryMode[]): Promise<void> {
  const held = modes.filter((mode) => mode !== "suspended");
  await releaseTtls(target, scope, { key: held.some(({ key }) => key), field: held.some(({ field }) => field) });
  if (!modes.includes("suspended")) return;
  const reply = await change(target, "RESUME", scope);
  if (reply instanceof RespError) throw failure("resuming expiry", target, reply);
}
