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
/** Release 0.7.0 does not know the option NODES, and a later one refuses it until its upgrade is finished. */
const TOO_OLD = /^ERR (syntax error|.*SHERD_LEVEL_NOT_YET)/;

/** Throws if the store cannot be demoted once it is read-only. It changes nothing. */
export async function mustAllowDemotion(store: Store): Promise<void> {
  const reply = await store.call(Buffer.alloc(0), [...DEMOTE, "DRYRUN"]);
  if (!(reply instanceof RespError)) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `${store.name} cannot be demoted: ${sentence(reply.message)}`, {
    advice: "That needs a sherd cluster with format level 7, and the permission +sherd.standby. Leave out --demote.",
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

type Warn = (line: string) => void;

/** Returns the arguments that name the other site, or none if the store is too old for them. */
async function optionFor(store: Store, otherSite: readonly RespEndpoint[], warn: Warn): Promise<string[]> {
  if (otherSite.length === 0) return [];
  const option = ["NODES", ...otherSite.flatMap(({ host, respPort }) => [host, String(respPort)])];
  const reply = await store.call(Buffer.alloc(0), [...DEMOTE, "DRYRUN", ...option]);
  // The demotion itself reports any other error.
  if (!(reply instanceof RespError && TOO_OLD.test(reply.message))) return option;
  warn(
    `warning: ${store.name} needs format level 8 to name the other site's nodes. Until it is upgraded and this command is repeated, Lettuce, Predis and Redisson must not list it as a sentinel.`,
  );
  return [];
}

export async function demote(store: Store, otherSite: readonly RespEndpoint[], warn: Warn): Promise<void> {
  await askTarget(store, ...DEMOTE, ...(await optionFor(store, otherSite, warn)));
}

/** Demotes a standby. One that is demoted already keeps its connections, unless it must learn of other nodes. */
export async function demoteOnce(standby: Store, source: readonly RespEndpoint[], warn: Warn): Promise<void> {
  await mustAllowDemotion(standby);
  const { demotedAt, otherSite } = await currentMapOf(standby);
  const option = await optionFor(standby, source, warn);
  if (demotedAt !== undefined && (option.length === 0 || isDeepStrictEqual(otherSite, source))) return;
  await askTarget(standby, ...DEMOTE, ...option);
}
