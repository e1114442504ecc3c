/* The last phase of a promotion, which makes the target ready for clients. Each step can be repeated. */

import { RespError } from "@sherd/client";
import { describeBytes } from "../../remote/types.ts";
import { countOfKeys, describeUsers, ownUserOf, requireInteger, type Store, storeUsers } from "../data/index.ts";
import type { Monitor } from "../driver/index.ts";
import { isCheckpointKey, resumeExpiry } from "../replay/index.ts";
import { setParameters } from "../restore/parameters.ts";
import { checkpointKeyOf, decodeNames, PENDING_KEY, type StandbyCheckpoint } from "./checkpoint.ts";
import { callOrThrow } from "./promote-errors.ts";
import type { PromotedExtras, Wanted } from "./promote-extras.ts";

const NAMED_KEYS_MAX = 10;

export type Reporter = Pick<Monitor, "notify" | "warn">;

/** Deletes what the follower has left besides its checkpoint, and lets keys expire at their real times. */
export async function endFollowing(
  store: Store,
  held: StandbyCheckpoint["held"] | undefined,
  monitor: Reporter,
): Promise<void> {
  await dropPending(store, monitor);
  if (held === undefined) return;
  if (held !== "suspended") monitor.notify(`correcting the TTLs of ${store.name}\n`);
  await resumeExpiry(store, { only: undefined }, [held]);
}

/** Deletes the staging keys, and reports the other pending ones, which no follower will repair. */
async function dropPending(store: Store, monitor: Reporter): Promise<void> {
  const [checkpointKey, length] = [
    checkpointKeyOf(store),
    requireInteger(await callOrThrow(store, "LLEN", PENDING_KEY)),
  ];
  const named: string[] = [];
  let count = 0;
  for (let at = 0; at < length; at += 1) {
    const element = await callOrThrow(store, "LINDEX", PENDING_KEY, String(at));
    for (const { database, key } of element instanceof Uint8Array ? decodeNames(element) : []) {
      if (isCheckpointKey(key)) {
        const [reply] = await checkpointKey.query([{ database, command: ["DEL", key] }]);
        if (reply instanceof RespError) throw store.failure("storing", key, reply);
      } else if (++count <= NAMED_KEYS_MAX) named.push(`${describeBytes(key)} in database ${database}`);
    }
  }
  if (count > 0) {
    const more = count > named.length ? ", and others" : "";
    monitor.warn(`warning: ${countOfKeys(count)} may lack the last changes: ${named.join(", ")}${more}.\n`);
  }
  if (length > 0) await callOrThrow(store, "DEL", PENDING_KEY);
}

/**
 * Stores the settings and the users. `open` runs before the command's own user is changed, because that user may then
 * have lost its password or its rights. This must be the last use of the store.
 */
export async function storeExtras(
  store: Store,
  { users, otherUsers, keptUsers, settings, parameters }: PromotedExtras,
  { wanted, monitor }: { readonly wanted: Wanted; readonly monitor: Reporter },
  open: () => Promise<void>,
): Promise<void> {
  await setParameters(store, parameters, "Remove the cause, and run the command again.");
  if (settings.length > 0) await callOrThrow(store, "CONFIG", "SET", ...settings.flat());
  for (const [name, value] of [...parameters, ...settings]) monitor.notify(`set ${name} ${value || '""'}\n`);
  if (users.length > 0)
    monitor.notify(`storing the users; from now on, they need the source's passwords at ${store.name}\n`);
  const deleted = wanted.exactUsers ? otherUsers : [];
  const remove = async (names: readonly string[]): Promise<void> => {
    for (const name of names) await callOrThrow(store, "ACL", "DELUSER", name);
  };
  await remove(deleted.filter((name) => name !== ownUserOf(store)));
  await storeUsers(store, users, open);
  await remove(deleted.filter((name) => name === ownUserOf(store)));
  if (wanted.users) monitor.notify(describeUsers(users.length) || "The source has no users.\n");
  if (keptUsers.length > 0)
    monitor.notify(`these users keep their own passwords and rules at ${store.name}: ${keptUsers.join(", ")}\n`);
  if (deleted.length > 0) monitor.notify(`deleted the users that the source lacks: ${deleted.join(", ")}\n`);
  else if (otherUsers.length > 0)
    monitor.warn(
      `warning: ${store.name} keeps users that the source lacks: ${otherUsers.join(", ")}. Remove revoked ones with ACL DELUSER.\n`,
    );
}
