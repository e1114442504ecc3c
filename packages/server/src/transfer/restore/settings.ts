import { RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import {
  CLUSTER_SETTINGS,
  type ClusterMap,
  type ClusterSettings,
  clusterSettingsOf,
  formatClusterSettings,
  PRESET_SETTINGS,
} from "../../core/replication/cluster/index.ts";
import { sentence } from "../../remote/types.ts";
import type { Store } from "../data/index.ts";
import { fieldsOf, textOf } from "../data/store/replies.ts";
import { describeExcess } from "../data/writing/eviction.ts";
import { mustReachAllNodes, parametersIn, reachesAllNodes, setParameters } from "./parameters.ts";

export type Setting = readonly [name: string, value: string];

const CEILING = "max-data-size";
const NO_CEILING: Setting = [CEILING, "0"];
const NOTHING_RESTORED = "No key was restored. Remove the cause, or leave out --settings.";

/** These are set after the keys, which they could otherwise refuse or evict during the restore. */
const isLimit = ([name]: Setting): boolean => name === CEILING || name === "maxmemory-policy";

const describe = (settings: readonly Setting[]): string =>
  settings.map(([name, value]) => `${name} ${value || '""'}`).join(", ");

/** The settings that a cluster's map stores. One that nobody has set is absent, and the target keeps its own value. */
type StoredSettings = Partial<ClusterSettings>;

/** All that CONFIG SET and a preset have stored in a cluster's map. */
export type Configuration = Pick<ClusterMap, "settings" | "parameters">;

function format(settings: StoredSettings): Setting[] {
  const names = Object.entries(CLUSTER_SETTINGS).flatMap(([field, { name }]) => (field in settings ? [name] : []));
  return formatClusterSettings(clusterSettingsOf({ settings })).filter(([name]) => names.includes(name));
}

/** Leaves out `read-only`, which is the role of one cluster. The backup of a standby or a former source has it on. */
export function differing(settings: StoredSettings, from: readonly Setting[]): Setting[] {
  const values = new Map(from);
  return format(settings).filter(([name, value]) => name !== "read-only" && values.get(name) !== value);
}

/** Reads a reply of CONFIG GET. A release that lacks a setting behaves as with its default. */
export const settingsIn = (reply: RespValue): Setting[] => [
  ...formatClusterSettings(clusterSettingsOf({})),
  ...Array.from(fieldsOf(reply), ([name, value]): Setting => [name, textOf(value)]),
];

const OF_NEW_CLUSTER = clusterSettingsOf({ settings: PRESET_SETTINGS.redis });

/** Returns the settings that a new cluster with the default preset would lack. */
export const unusualSettings = ({ settings = {}, parameters }: Configuration): Setting[] => [
  ...differing(settings, formatClusterSettings(OF_NEW_CLUSTER)),
  ...parametersIn(parameters),
];

/** Returns a line about the settings that a new cluster would lack, if there are any. */
export function describeArchivedSettings(settings: Configuration): string {
  const found = unusualSettings(settings);
  return found.length === 0 ? "" : `The backup also has settings, which --settings restores: ${describe(found)}\n`;
}

/** Sets what can be set before the keys are stored, and lifts the ceiling. The returned function sets the rest. */
export async function beginSettings(
  store: Pick<Store, "call" | "name">,
  settings: StoredSettings,
  print: (text: string) => void,
): Promise<() => Promise<void>> {
  const config = async (args: readonly string[], advice: string): Promise<RespValue> => {
    const reply = await store.call(Buffer.alloc(0), ["CONFIG", ...args]);
    if (!(reply instanceof RespError)) return reply;
    const detail = `CONFIG ${args.join(" ")} at ${store.name}: ${sentence(reply.message)}`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice });
  };
  const set = async (some: readonly Setting[], advice: string): Promise<void> => {
    if (some.length === 0) return;
    await config(["SET", ...some.flat()], advice);
    print(`set ${describe(some)}\n`);
  };
  const current = settingsIn(await config(["GET", "*"], NOTHING_RESTORED));
  const ceiling = current.findLast(([name]) => name === CEILING) ?? NO_CEILING;
  const lifted = ceiling[1] === NO_CEILING[1] ? [] : [NO_CEILING];
  // If the backup has no ceiling of its own, the target gets its ceiling back.
  const kept = lifted.length > 0 && settings.maxDataSize === undefined ? [ceiling] : [];
  const changes = [...differing(settings, [...current, ...lifted]), ...kept];
  if (changes.length + lifted.length === 0) print("The cluster already has the settings of the backup.\n");
  await set([...changes.filter((one) => !isLimit(one)), ...lifted], NOTHING_RESTORED);
  if (lifted.length > 0)
    print(`The cluster has no ceiling while the keys load. If the restore fails, set ${CEILING} again.\n`);
  const policy = new Map([...current, ...changes]).get("maxmemory-policy") ?? "noeviction";
  return async () => {
    // The backup's own ceiling evicts only what its source would have evicted. The target's may be far lower.
    const mayEvict = kept.length > 0 && policy !== "noeviction";
    const excess = mayEvict ? await describeExcess(store, { bytes: Number(ceiling[1]), policy }) : undefined;
    if (excess !== undefined)
      throw new SherdError("SHERD_OPERATION_FAILED", excess, {
        advice: `The keys were restored, and ${CEILING} is now 0. Run the command again with --skip-existing, and then set a ceiling that fits.`,
      });
    await set(
      changes.filter(isLimit),
      "The keys were restored. Remove the cause, and run the command again with --skip-existing.",
    );
  };
}

/** Like `beginSettings`, but it also sets the parameters of the nodes. */
export async function beginConfiguration(
  store: Store,
  { settings = {}, parameters: stored }: Configuration,
  print: (text: string) => void,
): Promise<() => Promise<void>> {
  const parameters = parametersIn(stored);
  if (parameters.length === 0) return beginSettings(store, settings, print);
  // The backup may have another resp-port-mode than the target, and only `single` lets CONFIG SET reach all nodes.
  const mode = differing(settings, []).filter(([name, value]) => name === "resp-port-mode" && value === "single");
  if (!(await reachesAllNodes(store, NOTHING_RESTORED))) {
    await setParameters(store, mode, NOTHING_RESTORED);
    if (mode.length > 0) print(`set ${describe(mode)}\n`);
    await mustReachAllNodes(store, parameters, NOTHING_RESTORED);
  }
  await setParameters(store, parameters, NOTHING_RESTORED);
  print(`set ${describe(parameters)}\n`);
  return beginSettings(store, settings, print);
}
