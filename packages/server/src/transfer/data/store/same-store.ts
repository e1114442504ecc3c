/** Tells whether two addresses lead to the same data. */
import { decodeMap } from "../../../core/replication/cluster/index.ts";
import { Info } from "./info.ts";
import { listOf } from "./replies.ts";
import type { Store } from "./store.ts";

const ANY_KEY = Buffer.alloc(0);

/** `same` means one cluster, one Redis, or a Redis and its replica. The selected databases do not matter. */
export async function compareIdentities(one: Store, other: Store): Promise<"same" | "different" | "unknown"> {
  const { kind } = one.topology;
  if (kind !== other.topology.kind) return "different";
  if (kind !== "single" && !one.identity.sharesNodeWith(other.identity)) return "different";
  if (kind === "sherd") return (await haveOtherDirectories(one, other)) ? "different" : "same";
  const [info, otherInfo] = await Promise.all([infoOf(one), infoOf(other)]);
  // Servers other than Redis and Valkey, such as Kvrocks, may show each login different keys.
  if (isRedis(info) === false && loginOf(one) !== loginOf(other)) return "different";
  if (kind === "cluster" || one.name === other.name) return "same";
  const [ids, otherIds] = [idsIn(info), idsIn(otherInfo)];
  if (ids.length > 0 && otherIds.length > 0) return ids.some((id) => otherIds.includes(id)) ? "same" : "different";
  const programs = [isRedis(info), isRedis(otherInfo)];
  return programs.includes(true) && programs.includes(false) ? "different" : "unknown";
}

export const describeUnknownIdentity = (source: Store, target: Store): string =>
  `${source.name} and ${target.name} do not both tell their ids (INFO), so they may be one server, or a master and its replica.`;

const isRedis = (info: Info): boolean | undefined =>
  info.refusal === undefined ? info.field("redis_build_id") !== undefined : undefined;

const loginOf = ({ address: { credentials } }: Store): string => `${credentials?.username} ${credentials?.password}`;

const infoOf = async (store: Store): Promise<Info> => new Info(await store.call(ANY_KEY, ["INFO"]));

/** A master and its replicas have one replication id. Some servers report zeros in place of an id. */
const idsIn = (info: Info): string[] =>
  ["run_id", "master_replid"].flatMap((name) => info.field(name)?.match(/^(?!0{40})[\da-f]{40}/) ?? []);

/** Two clusters that were created from one cluster file have the same node ids, but their data directories do not. */
async function haveOtherDirectories(one: Store, other: Store): Promise<boolean> {
  const [mine, theirs] = await Promise.all([directoriesOf(one), directoriesOf(other)]);
  return mine.length > 0 && theirs.length > 0 && !mine.some((id) => theirs.includes(id));
}

/** Returns none if the user may not read the cluster map. */
async function directoriesOf(store: Store): Promise<string[]> {
  const [map] = listOf(await store.call(ANY_KEY, ["SHERD.ARCHIVE", "MAP"]));
  if (!(map instanceof Uint8Array)) return [];
  return [...decodeMap(map, `the reply of ${store.name}`).nodes.values()].flatMap(({ directory }) => directory ?? []);
}
