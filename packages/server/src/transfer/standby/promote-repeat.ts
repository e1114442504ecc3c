/* A promotion of a target that is open already, by an earlier promotion or by CONFIG SET. */
import { identityOf } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterMap, clusterSettingsOf } from "../../core/replication/cluster/index.ts";
import { Store } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { checkpointKeyOf, readCheckpoint } from "./checkpoint.ts";
import { demote, siteOfTarget } from "./demotion.ts";
import { newestStart } from "./mirror-start.ts";
import { notPromoted } from "./promote-errors.ts";
import { checkedExtras, mustAllowOpening, withArchivedUsers } from "./promote-extras.ts";
import type { PromotionJob } from "./promote-job.ts";
import { endFollowing, storeExtras } from "./promote-release.ts";
import { PromotionSource } from "./promote-source.ts";
import { isMarkedPromoted } from "./promoted-mark.ts";
import { currentMapOf } from "./target-checks.ts";

/** Throws if the target was open and is read-only again, because a later switch may have made another site writable. */
export async function isOpenAlready(store: Store, job: PromotionJob): Promise<boolean> {
  const found = await readCheckpoint(store);
  if (store.topology.kind !== "sherd") return found === undefined && isMarkedPromoted(store);
  const map = await currentMapOf(store);
  if (map.wasStandby !== true) return false;
  if (!clusterSettingsOf(map).readOnly) return found?.phase !== "releasing";
  throw notPromoted(
    `${store.name} was promoted earlier, and has been made read-only since.`,
    (await isSourceWritable(job))
      ? "The source accepts writes, so leave the target read-only. A switch to it needs a new standby."
      : "If no other site accepts writes, send it CONFIG SET read-only no, and repeat this command.",
  );
}

/** Changes no key of a client. The users and settings may be newer than the source's, so replacing them needs `isForced`. */
export async function repeatPromotion(store: Store, job: PromotionJob): Promise<number> {
  const { source, objects, wanted, monitor, retry } = job;
  const key = checkpointKeyOf(store);
  await endFollowing(store, (await key.read())?.held, monitor);
  if (key.current !== undefined) await key.commit(undefined);
  if (await isSourceWritable(job))
    throw notPromoted(
      `The source accepts writes too, and ${store.name} does not get them.`,
      "Choose one site, and send CONFIG SET read-only yes to the other.",
    );
  // The command's own user may lose its rights on the target.
  const site = await siteOfTarget(store);
  let users = 0;
  if (objects !== undefined && (wanted.users || wanted.settings)) {
    if (job.isForced) {
      await mustAllowOpening(store, wanted, false);
      const extras = await checkedExtras(store, await sourceMapOf(objects, job), wanted);
      await storeExtras(store, extras, job, async () => {});
      users = extras.users.length;
    } else monitor.notify("This run keeps the users and settings. With --force, those of the source replace them.\n");
  }
  if (source !== undefined && objects !== undefined && job.demotes)
    await Store.using(source, retry, async (one) => {
      await new PromotionSource(one).identifiedMap(identityOf(await archivedMapOf(objects)), false);
      await demote(one, site);
    });
  return users;
}

/** The old site may have been shut down since the promotion, which is no reason to fail. */
async function isSourceWritable({ source, retry, monitor }: PromotionJob): Promise<boolean> {
  if (source === undefined) return false;
  try {
    return !(await Store.using(source, retry, (one) => new PromotionSource(one).isReadOnly()));
  } catch (error) {
    if (!(error instanceof SherdError)) throw error;
    monitor.warn(`warning: the source may accept writes. ${error.detail}\n`);
    return false;
  }
}

async function archivedMapOf(objects: ObjectStore): Promise<ClusterMap> {
  const { timeline, last } = await newestStart(objects);
  return timeline.mapOf(last);
}

async function sourceMapOf(objects: ObjectStore, { source, retry, wanted }: PromotionJob): Promise<ClusterMap> {
  const archived = await archivedMapOf(objects);
  if (source === undefined) return withArchivedUsers(archived, wanted);
  return Store.using(source, retry, (one) => new PromotionSource(one).verifiedMap(identityOf(archived), wanted.users));
}
