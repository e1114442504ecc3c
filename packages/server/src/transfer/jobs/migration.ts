import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import * as data from "../data/index.ts";
import type { Monitor } from "../driver/index.ts";
import { type FollowOptions, type Verified, verify } from "../follow/index.ts";
import { warnOfOtherMode } from "./mode-warning.ts";

export type Sides = Pick<FollowOptions, "source" | "target" | "only">;

/** Runs `body` with the stores of a migration. A source that is lost has no host. */
export async function withSides<T>(
  from: RespAddress | Pick<RespAddress, "database">,
  to: RespAddress,
  retry: data.RetryOptions,
  body: (sides: Sides) => Promise<T>,
): Promise<T> {
  if (to.database !== undefined && from.database === undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", `--to names database ${to.database}, so --from must name one too.`);
  const only = from.database === undefined ? undefined : { from: from.database, to: to.database ?? from.database };
  const withTarget = (source?: data.Store): Promise<T> =>
    data.Store.using({ ...to, database: only?.to }, retry, async (target) => {
      if (source !== undefined) await warnOfOtherMode(source, target);
      return body({ source, target, only });
    });
  return "host" in from ? data.Store.using(from, retry, withTarget) : withTarget();
}

export async function compareSides(
  source: data.Store,
  { target, only }: Sides,
  options: data.RoleOptions,
  monitor: Monitor,
): Promise<Verified & { readonly isEqual: boolean }> {
  const identities = only?.from === only?.to ? await data.compareIdentities(source, target) : "different";
  if (identities === "unknown") source.notify(`warning: ${data.describeUnknownIdentity(source, target)}\n`);
  if (identities === "same")
    source.notify(
      `warning: ${target.name} is the source itself, or its master or replica, so this verifies no copy.\n`,
    );
  const watches = [await data.RoleWatch.begin(source, options), await data.RoleWatch.begin(target, options)];
  const counts = [...(await data.databasesOf(source))].filter(([database]) => (only?.from ?? database) === database);
  const progress = monitor.startProgress("verify", data.totalKeys(new Map(counts)));
  const found = await verify(source, target, only, (done) => progress.update(done)).finally(() => progress.stop());
  for (const roles of watches) await roles.end();
  const { differences, hasOtherFunctions, indexes } = found;
  const hasSameIndexes = indexes.differing.length + indexes.onlyInTarget.length + indexes.otherDocuments.length === 0;
  return { ...found, isEqual: differences.isEmpty && !hasOtherFunctions && hasSameIndexes };
}
