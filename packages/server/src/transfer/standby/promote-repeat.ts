/* A promotion of a target that is open already, by an earlier promotion or by CONFIG SET. */
import { identityOf } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterMap, clusterSettingsOf } from "../../core/replication/cluster/index.ts";
import { addressText, type RespAddress } from "../../remote/address.ts";
import { Store } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { checkpointKeyOf, readCheckpoint } from "./checkpoint.ts";
import { demote } from "./demotion.ts";
import { newestStart } from "./mirror-start.ts";
import { notPromoted } from "./promote-errors.ts";
import { checkedExtras, withArchivedUsers } from "./promote-extras.ts";
import type { PromotionJob } from "./promote-job.ts";
import { endFollowing, storeExtras } from "./promote-release.ts";
import { PromotionSource } from "./promote-source.ts";
import { isMarkedPromoted } from "./promoted-mark.ts";
import { currentMapOf } from "./target-checks.ts";

/** Throws if the target was open and is read-only again, because a later switch may have made another site writable. */
export async function isOpenAlready(store: Store): Promise<boolean> {
  const found = await readCheckpoint(store);
  if (store.topology.kind !== "sherd") return found === undefined && isMarkedPromoted(store);
  const map = await currentMapOf(store);
  if (map.wasStandby !== true) return false;
  if (!clusterSettingsOf(map).readOnly) return found?.phase !== "releasing";
  throw notPromoted(
    `${store.name} was promoted earlier, and has been made read-only since.`,
    "If no other site accepts writes, send it CONFIG SET read-only no, and repeat this command.",
  );
}

/** Changes no key of a client. The users and settings may be newer than the source's, so replacing them needs `isForced`. */
export async function repeatPromotion(store: Store, job: PromotionJob): Promise<number> {
  const { source, objects, wanted, monitor, retry } = job;
  const key = checkpointKeyOf(store);
  await endFollowing(store, (await key.read())?.held, monitor);
  if (key.current !== undefined) await key.commit(undefined);
  if (source !== undefined) await mustNotBeWritable(source, job);
  let users = 0;
  if (objects !== undefined && (wanted.users || wanted.settings)) {
    if (job.isForced) {
      const extras = await checkedExtras(store, await sourceMapOf(objects, job), wanted);
      await storeExtras(store, extras, job, async () => {});
      users = extras.users.length;
    } else monitor.notify("This run keeps the users and settings. With --force, those of the source replace them.\n");
  }
  if (source !== undefined && job.demotes) await Store.using(source, retry, demote);
  return users;
}

/** The old site may have been shut down since the promotion, which is no reason to fail. */
async function mustNotBeWritable(source: RespAddress, { retry, monitor }: PromotionJob): Promise<void> {
  const isReadOnly = await Store.using(source, retry, (one) => new PromotionSource(one).isReadOnly()).catch(
    (error: unknown) => {
      if (!(error instanceof SherdError)) throw error;
      monitor.warn(`warning: the source may accept writes too. ${error.detail}\n`);
    },
  );
  if (isReadOnly !== false) return;
  throw notPromoted(
    `${addressText(source)} accepts writes too, and the target does not get them.`,
    "Choose one site, and send CONFIG SET read-only yes to the other.",
  );
}

async function sourceMapOf(objects: ObjectStore, { source, retry, wanted }: PromotionJob): Promise<ClusterMap> {
  const { timeline, last } = await newestStart(objects);
  const archived = timeline.mapOf(last);
  if (source === undefined) return withArchivedUsers(archived, wanted);
  return Store.using(source, retry, (one) => new PromotionSource(one).verifiedMap(identityOf(archived), wanted.users));
}
