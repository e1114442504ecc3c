/** Bugs in the searches for words and vectors, and in the commands that build on FT.SEARCH. */

import { type LocalIndex, ShardIndexes, ShardSearch } from "sherd/core/execution/indexing";
import { type ResultReader, SEARCH } from "sherd/core/execution/state-machine";
import type { Hit } from "sherd/core/search";
import { DeadSet, DictionaryWriter, Scores, SimdKernel } from "sherd/core/segments";
import { Round } from "sherd/core/service/indexes";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const WRONG_RESULT = "a shard's result is that of a naive search";
const WRONG_MERGE = "a search merges the results of all slots";
/** FT.TAGVALS is the only search of the workload without LIMIT. */
const DEFAULT_LIMIT = 10;
const SEARCH_DELAY_MS = 400;

const deadCounted = patched(Scores, ({ count }) => ({
  count(states, finders, memory) {
    const revived = states.map(({ segment }) => ({ segment, dead: DeadSet.EMPTY }));
    return count.call(this, revived, finders, memory);
  },
}));

/** Only a merge passes occurrences that begin within a block. Their fields are kept (docs/formats/indexes.md). */
const positionsLost = patched(DictionaryWriter, ({ addOccurrences }) => ({
  addOccurrences(document, bytes, from, to) {
    if (from === 0) return addOccurrences.call(this, document, bytes, from, to);
    const kept: number[] = [];
    for (let at = from; at < to; at += 1) {
      const hasField = (bytes[at] as number) % 2 === 1;
      while ((bytes[at] as number) >= 0x80) at += 1;
      kept.push(...(hasField ? [1, bytes[++at] as number] : [0]));
    }
    addOccurrences.call(this, document, Uint8Array.from(kept), 0, kept.length);
  },
}));

/** Each selected vector has its offset and two bounds. Both become the quantized distance, which lies between them. */
const errorBoundIgnored = patched(SimdKernel, ({ select }) => ({
  select(spec, query, vectors, limit) {
    const [count, { selected }] = [select.call(this, spec, query, vectors, limit), this];
    for (let at = 1; at < 3 * count; at += 3)
      selected.fill(((selected[at] as number) + (selected[at + 1] as number)) / 2, at, at + 2);
    return count;
  },
}));

/** Changes the shards' results as the client's node receives them. */
const withResults = (change: (result: ResultReader, round: Round) => Partial<ResultReader>): Sabotage =>
  patched(Round, ({ settle }) => ({
    settle(shard, result) {
      settle.call(this, shard, result && { ...result, ...change(result, this) });
    },
  }));

/** In a run without words and vectors, only the hits of an aggregation have values. */
const lastShardMissed = withResults((result, { pending, results }) => {
  if (results.size === 0 || pending.size > 1) return {};
  const nextHit = (): Hit | undefined => {
    const hit = result.nextHit();
    return hit?.values === undefined ? hit : undefined;
  };
  return { nextHit };
});

const deadTagsListed = patched(ShardSearch, ({ run }) => ({
  run() {
    const work = run.call(this);
    if (this.options.count !== DEFAULT_LIMIT) return work;
    const next = work.next.bind(work);
    work.next = (...args) => {
      const restore = patched(DeadSet, () => ({ liveAmong: (documents) => documents })).patch?.();
      try {
        return next(...args);
      } finally {
        restore?.();
      }
    };
    return work;
  },
}));

/** Every other request of a search is sent late, so that the shards are read at distant moments. */
const unevenSearches: Sabotage = {
  node(node, { world, process }) {
    const { routing } = node.components;
    const route = routing.route.bind(routing);
    let searches = 0;
    routing.route = (...args) => {
      if (args[1].spec !== SEARCH || ++searches % 2 === 1) return route(...args);
      const send = (): void => {
        route(...args);
        node.requestIteration();
      };
      world.after(SEARCH_DELAY_MS, () => process.run(send));
    };
    return node;
  },
};

/** The old index stays in use for a while after FT.ALTER, as after a drop. */
function alterationIgnored(): Sabotage {
  const used = new WeakMap<ShardIndexes, Map<string, LocalIndex>>();
  return patched(ShardIndexes, ({ indexNamed }) => ({
    indexNamed(name) {
      const [index, known] = [indexNamed.call(this, name), used.get(this) ?? new Map<string, LocalIndex>()];
      if ("type" in index) return index;
      const old = known.get(name);
      if (old?.isStopped === false && old.schema.fields.length < index.schema.fields.length) return old;
      used.set(this, known.set(name, index));
      return index;
    },
  }));
}

/** Their lists of commands select the features of their runs. */
export const queryBugs: readonly Omit<Bug, "profile">[] = [
  {
    name: "scores-count-dead",
    what: "the statistics of words count the dead documents that no merge has removed yet",
    make: () => deadCounted,
    workloads: ["search-further-fields"],
    breaks: WRONG_RESULT,
  },
  {
    name: "merge-loses-positions",
    what: "a merge of segments keeps the occurrences of a word, but not their positions",
    make: () => positionsLost,
    workloads: ["search-further-fields"],
    breaks: WRONG_RESULT,
  },
  {
    name: "quantized-distance-trusted",
    what: "KNN and VECTOR_RANGE prune by the quantized distance, without its error bound",
    make: () => errorBoundIgnored,
    workloads: ["search-further-fields"],
    breaks: WRONG_RESULT,
  },
  {
    name: "nearest-per-shard",
    what: "the merge of KNN keeps K documents of each shard",
    make: () => withResults(({ nearestCount }) => ({ nearestCount: nearestCount && 1_000 })),
    workloads: ["search-further-fields"],
    breaks: WRONG_MERGE,
  },
  {
    name: "dead-tags-listed",
    what: "FT.TAGVALS lists a tag that only dead documents have",
    make: () => deadTagsListed,
    workloads: ["search-tag-values"],
    breaks: WRONG_RESULT,
  },
  {
    name: "aggregation-misses-shard",
    what: "an aggregation leaves out the rows of the shard that answers last",
    make: () => lastShardMissed,
    workloads: ["search-aggregations"],
    breaks: WRONG_MERGE,
  },
  {
    name: "alias-mixes-indexes",
    what: "a search merges the results of two indexes while an alias is being moved",
    make: () => withResults(() => ({ schemaChecksum: 0 })),
    timing: () => unevenSearches,
    workloads: ["search-aliases"],
    breaks: WRONG_MERGE,
  },
  {
    name: "alteration-ignored",
    what: "searches use the old index after FT.ALTER",
    make: alterationIgnored,
    workloads: ["search-alterations", "search-busy"],
    profileChanges: { share: 0, targeted: {}, members: 0 },
    breaks: "a search uses the current definition",
  },
];
