/** Tells whether two addresses lead to the same data. */
import { decodeMap } from "../../core/replication/cluster/index.ts";
import { listOf, textOf } from "./replies.ts";
import type { Store } from "./store.ts";

const ANY_KEY = Buffer.alloc(0);

/** Whether both are one cluster, one Redis, or a Redis and its replica. The selected databases do not matter. */
export async function isSameStore(one: Store, other: Store): Promise<boolean> {
  const { kind } = one.topology;
  if (kind !== other.topology.kind) return false;
  if (kind !== "single" && !one.identity.sharesNodeWith(other.identity)) return false;
  if (kind === "sherd") return !(await haveOtherDirectories(one, other));
  const [info, otherInfo] = await Promise.all([infoOf(one), infoOf(other)]);
  // Servers other than Redis and Valkey, such as Kvrocks, may show each login different keys.
  if (!/^redis_build_id:/m.test(info) && loginOf(one) !== loginOf(other)) return false;
  if (kind === "cluster" || (one.name === other.name && loginOf(one) === loginOf(other))) return true;
  return idsIn(info).some((id) => idsIn(otherInfo).includes(id));
}

const loginOf = ({ address: { credentials } }: Store): string => `${credentials?.username} ${credentials?.password}`;

const infoOf = async (store: Store): Promise<string> => textOf(await store.call(ANY_KEY, ["INFO"]));

/** A master and its replicas have one replication id. Some servers report zeros in place of an id. */
const idsIn = (info: string): string[] => info.match(/^(?:run_id|master_replid):(?!0{40})[\da-f]{40}/gm) ?? [];

/** Two clusters that were created from one cluster file have the same node ids, but their data directories do not. */
async function haveOtherDirectories(one: Store, other: Store): Promise<boolean> {
  const [mine, theirs] = await Promise.all([directoriesOf(one), directoriesOf(other)]);
  return mine.length > 0 && theirs.length > 0 && !mine.some((id) => theirs.includes(id));
}

/** Returns none if the user may not read the cluster map, or if the release does not provide it. */
async function directoriesOf(store: Store): Promise<string[]> {
  const [map] = listOf(await store.call(ANY_KEY, ["SHERD.ARCHIVE", "MAP"]));
  if (!(map instanceof Uint8Array)) return [];
  return [...decodeMap(map, `the reply of ${store.name}`).nodes.values()].flatMap(({ directory }) => directory ?? []);
}
