/** Estimates the number and size of the keys with each prefix, from a sample. Names are decoded as latin1. */
import { latin1Bytes } from "./bytes.ts";
import { type Caller, isDenial, scanOnce } from "./commands.ts";
import { SLOT_COUNT, sum } from "./format.ts";

/** The sample is taken at this many evenly spaced slots, so that no single hash tag fills it. */
const PARTS = 32;
const PART_KEYS = 100;
const BRANCHES_MAX = 50;

export interface KeySample {
  /** The number of keys in the database. */
  readonly total: number;
  /** The size is undefined if the user may not read it, or the key is gone. */
  readonly sizes: ReadonlyMap<string, number | undefined>;
}

async function sizeOf(caller: Caller, name: string): Promise<number | undefined> {
  try {
    const bytes = await caller.call(["MEMORY", "USAGE", latin1Bytes(name)]);
    return bytes === null ? undefined : Number(bytes);
  } catch (error) {
    if (isDenial(error)) return undefined;
    throw error;
  }
}

export async function sampleKeys(caller: Caller, onProgress: (share: number) => void): Promise<KeySample> {
  const total = Number(await caller.call(["DBSIZE"]));
  const sizes = new Map<string, number | undefined>();
  // A small database is read whole. In a large one, the number of a slot is the cursor that starts there.
  const isSmall = total <= PARTS * PART_KEYS;
  let cursor = "0";
  for (let part = 0; part < PARTS; part += 1) {
    const wanted = isSmall ? PARTS * PART_KEYS - sizes.size : PART_KEYS;
    const start: string = isSmall ? cursor : `${(part * SLOT_COUNT) / PARTS}`;
    const [next, found] = await scanOnce(caller, start, ["COUNT", `${wanted}`]);
    const names = found.slice(0, wanted).filter((name) => !sizes.has(name));
    await Promise.all(names.map(async (name) => sizes.set(name, await sizeOf(caller, name))));
    onProgress((part + 1) / PARTS);
    cursor = next;
    if (isSmall && (cursor === "0" || sizes.size === PARTS * PART_KEYS)) break;
  }
  return { total, sizes };
}

export interface Branch {
  /** Undefined for the keys that belong to no other branch. */
  readonly prefix: string | undefined;
  readonly sampled: number;
  readonly keys: number;
  readonly bytes: number | undefined;
  readonly hasBranches: boolean;
}

/** Groups the keys below `parent` up to their next colon. The most frequent prefix comes first. */
export function branchesOf({ total, sizes }: KeySample, parent: string): Branch[] {
  const groups = new Map<string, string[]>();
  for (const name of sizes.keys()) {
    if (!name.startsWith(parent)) continue;
    const prefix = name.slice(0, name.indexOf(":", parent.length) + 1);
    if (!groups.has(prefix)) groups.set(prefix, []);
    groups.get(prefix)?.push(name);
  }
  const branch = (prefix: string | undefined, names: readonly string[]): Branch => {
    const keys = (names.length * total) / sizes.size;
    const known = names.flatMap((name) => sizes.get(name) ?? []);
    const bytes = known.length === 0 ? undefined : (sum(known) / known.length) * keys;
    const hasBranches = prefix !== undefined && names.some((name) => name.includes(":", prefix.length));
    return { prefix, sampled: names.length, keys, bytes, hasBranches };
  };
  // A prefix that was sampled once is usually an id, for which an estimate would be far too high.
  const sampledMin = sizes.size < total ? 2 : 1;
  const shown = [...groups]
    .filter(([prefix, names]) => prefix !== "" && names.length >= sampledMin)
    .sort(([, left], [, right]) => right.length - left.length)
    .slice(0, BRANCHES_MAX);
  for (const [prefix] of shown) groups.delete(prefix);
  const others = [...groups.values()].flat();
  return [...shown.map((group) => branch(...group)), ...(others.length > 0 ? [branch(undefined, others)] : [])];
}
