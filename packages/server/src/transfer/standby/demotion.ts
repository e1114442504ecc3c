/* Makes a read-only cluster close its clients' connections, present itself as a replica, and name the other site. */
import { isDeepStrictEqual } from "node:util";
import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterMap, OTHER_SITE_NODES_MAX, type RespEndpoint } from "../../core/replication/cluster/index.ts";
import { sentence } from "../../remote/types.ts";
import { Timeline } from "../archive/timeline.ts";
import type { Store } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import type { MirrorPosition } from "./mirror-types.ts";
import { askTarget, currentMapOf } from "./target-checks.ts";

const DEMOTE = ["SHERD.STANDBY", "DEMOTE"] as const;

/** Throws if the store cannot be demoted once it is read-only. It changes nothing. */
export async function mustAllowDemotion(store: Store): Promise<void> {
  const reply = await store.call(Buffer.alloc(0), [...DEMOTE, "DRYRUN"]);
  if (!(reply instanceof RespError)) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `${store.name} cannot be demoted: ${sentence(reply.message)}`, {
    advice: "That needs a sherd cluster, and the permission +sherd.standby. Leave out --demote.",
  });
}

/** Equal sets of nodes give equal lists. */
const siteOf = ({ nodes }: ClusterMap): RespEndpoint[] =>
  [...nodes.values()]
    .sort((a, b) => (a.id < b.id ? -1 : 1))
    .slice(0, OTHER_SITE_NODES_MAX)
    .map(({ addresses: { host, respPort } }) => ({ host, respPort }));

/** A Redis is not named, because its clients may know it by another address, or through sentinels of its own. */
export const siteOfTarget = async (target: Store): Promise<RespEndpoint[]> =>
  target.topology.kind === "sherd" ? siteOf(await currentMapOf(target)) : [];

/** Returns the nodes that the source has at the end of the timeline that the follower reads. */
export async function siteOfSource(objects: ObjectStore, position: MirrorPosition): Promise<RespEndpoint[]> {
  const timeline = new Timeline(objects, position.timeline);
  const { header } = await timeline.end();
  // A timeline without an intact segment stops the mirror, which reports it.
  return header === undefined ? [] : siteOf(timeline.mapOf(header));
}

export async function demote(store: Store, otherSite: readonly RespEndpoint[]): Promise<void> {
  const nodes = otherSite.flatMap(({ host, respPort }) => [host, String(respPort)]);
  await askTarget(store, ...DEMOTE, ...(nodes.length === 0 ? [] : ["NODES", ...nodes]));
}

/** Demotes a standby. One that is demoted already keeps its connections, unless it must learn of other nodes. */
export async function demoteOnce(standby: Store, source: readonly RespEndpoint[]): Promise<void> {
  await mustAllowDemotion(standby);
  const { demotedAt, otherSite } = await currentMapOf(standby);
  if (demotedAt !== undefined && (source.length === 0 || isDeepStrictEqual(otherSite, source))) return;
  await demote(standby, source);
}
