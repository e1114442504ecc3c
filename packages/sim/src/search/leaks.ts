import type { RangeResult } from "sherd/core/env";
import { IndexResources } from "sherd/core/execution/indexing";
import type { Work } from "sherd/core/segments";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";

/** See docs/formats/store.md. The records of key prefixes are rows of prefix 0. */
const RECORDS = [0, 0, 0, 0, 0xff, 0xff, 0x52] as const;
const [INDEX_ROOT, SEGMENT] = [5, 6];
const RECORDS_MAX = 10_000;
const READ_MS_MAX = 30_000;

type Row = readonly [key: Uint8Array, value: Uint8Array];

function* busy(): Work {
  yield 0;
}

/** Takes all free permits, and gives them back. */
function freePermitsOf(permits: IndexResources["merges"]): number {
  const works: Work[] = [];
  do works.push(permits.run(busy()));
  while (works.at(-1)?.next().value === 0);
  for (const work of works.toReversed()) work.return();
  return works.length - 1;
}

/** Returns the first rows of the host's engine whose keys start with each of the prefixes. */
function rowsUnder(world: World, host: SimHost, prefixes: readonly Uint8Array[], rowsMax: number): Row[] {
  const found: Row[][] = [];
  const add = ({ rows }: RangeResult): void =>
    void found.push(rows.map(([key, value]) => [key.slice(), value.slice()]));
  for (const from of prefixes) {
    const to = Uint8Array.of(...from, 0xff, 0xff, 0xff, 0xff);
    host.process?.run(() => host.engine?.range({ from, to, rowsMax, bytesMax: 2 ** 20, values: true }, add));
  }
  world.runFor(READ_MS_MAX, () => found.length === prefixes.length);
  if (found.length < prefixes.length) throw new Violation("replicas can be read", `${host.name} does not answer`);
  return found.flat();
}

/** The prefixes that are reserved for further segments have records, but no rows. */
function storedLeakOf(world: World, host: SimHost, keptRoots: readonly number[]): string | undefined {
  const records = rowsUnder(world, host, [Uint8Array.from(RECORDS)], RECORDS_MAX);
  const prefixesWith = (status: number): Uint8Array[] =>
    records.flatMap(([key, value]) => (value[0] === status ? key.slice(RECORDS.length) : []));
  const hasReplicas = [...(host.node?.replicas() ?? [])].length > 0;
  if (records.length === 0 && hasReplicas) return "no readable record of a key prefix";
  if (prefixesWith(INDEX_ROOT).some(({ buffer }) => !keptRoots.includes(new DataView(buffer).getUint32(0))))
    return "a stored root";
  const { length } = rowsUnder(world, host, prefixesWith(SEGMENT), 1);
  return length > 0 ? `the blocks of ${length} segments, among ${records.length} key prefixes` : undefined;
}

/** Describes something that a node without indexes and searches should not have. */
export function leakOf(world: World, host: SimHost): string | undefined {
  const { node, store } = host;
  if (node === undefined || store === undefined) return "no process";
  const unused = new IndexResources(() => new Uint8Array(0));
  const keptRoots: number[] = [];
  for (const { keyspace, indexes } of node.replicas()) {
    // A shard without slots does not learn of dropped definitions.
    if (indexes?.source.ownership.report.owned.length === 0) {
      keptRoots.push(...store.indexes.rootsOf(keyspace).map(({ prefix }) => prefix));
      continue;
    }
    const resources = indexes?.node.indexing ?? unused;
    const leaks = {
      "an observer of keys": keyspace.keyObserver !== undefined,
      "a root": indexes !== undefined && store.indexes.rootsOf(keyspace).length > 0,
      "a pause": indexes?.holdsApplying === true,
      "memory for searches": resources.searchBytes !== 0,
      "a long search's turn": resources.longSearches.size + resources.longSearches.waitingViews > 0,
      "a share of the tails' budget": resources.tailBudget.isFull,
      "a tail": resources.tails.size > 0,
      "a merge's permit": freePermitsOf(resources.merges) < freePermitsOf(unused.merges),
      "a search's permit": freePermitsOf(resources.searches) < freePermitsOf(unused.searches),
    };
    const [leak] = Object.entries(leaks).find(([, exists]) => exists) ?? [];
    if (leak !== undefined) return leak;
  }
  return store.stats.pinnedBytes > 0 ? "pinned rows" : storedLeakOf(world, host, keptRoots);
}
