import { type GroupId, latin1, latin1Bytes, type SlotRange } from "../../../base/index.ts";
import { array, bulk, bulkText, type Reply, slotOfKey } from "../../../execution/commands/index.ts";
import {
  encodeShardResult,
  INDEX_STATUS,
  INDEX_STATUS_CODEC,
  type IndexStatus,
  SEARCH,
  SEARCH_REQUEST_CODEC,
  type SearchRequest,
} from "../../../execution/state-machine/index.ts";
import type { Request } from "../../../node/index.ts";
import { compareHits, parseSearchOptions } from "../../../search/index.ts";
import type { FakeNodeOptions } from "../../connection/testing/fake-node.ts";
import { type World, world } from "../../connection/testing/world.ts";

export const CREATE: readonly string[] = "FT.CREATE i PREFIX 1 d: SCHEMA n NUMERIC SORTABLE".split(" ");

/** Answers searches for a fake node. Every string whose key starts with `d:` matches, and SORTBY uses its value. */
export class FakeShards {
  readonly asked: (SearchRequest & { readonly shard: GroupId })[] = [];
  /** Runs before each search of a shard, and may replace its reply. */
  before: ((shard: GroupId) => Reply | undefined) | undefined;
  /** The slots that a shard owns, if they differ from those in the node's map. */
  readonly slots: Map<number, readonly SlotRange[]> = new Map();
  prefixes: readonly string[] = ["d:"];
  readonly checksums: Map<number, number> = new Map();
  readonly statuses: Map<number, Partial<IndexStatus>> = new Map();
  readonly #node: World["node"];

  constructor(node: World["node"]) {
    this.#node = node;
    node.reply = (request) => {
      if (request.spec === INDEX_STATUS) return this.#status(request.shard as GroupId);
      return request.spec === SEARCH ? this.#search(request) : undefined;
    };
  }

  get rounds(): number {
    return new Set(this.asked.map(({ id }) => id)).size;
  }

  #status(shard: GroupId): Reply {
    const counts = { documents: 0, bytes: 0, segments: 0, failures: 0 };
    const texts = { name: "i", lastFailedKey: "", lastFailure: "", error: "" };
    const status = { ...counts, ...texts, isBuilding: false, indexedShare: 1, ...this.statuses.get(shard) };
    return bulk(INDEX_STATUS_CODEC.encode(status));
  }

  #search({ args: [first, ...args], shard, allowStale }: Request): Reply {
    if (shard === undefined || allowStale) throw new Error("a search must go to the leader of a named shard");
    const request = SEARCH_REQUEST_CODEC.decode(first as Uint8Array);
    this.asked.push({ ...request, shard });
    const replaced = this.before?.(shard);
    if (replaced !== undefined) return replaced;
    const { offset, count, hasContent, isDescending } = parseSearchOptions(args);
    const sorts = args.some((arg) => latin1(arg) === "SORTBY");
    const slots = this.slots.get(shard) ?? this.#node.map.shards.find(({ group }) => group === shard)?.slots ?? [];
    const all = [];
    for (const [name, { version, payload }] of this.#node.rows) {
      const key = latin1Bytes(name);
      const slot = slotOfKey(key);
      if (name.startsWith("d:") && slots.some(({ from, to }) => from <= slot && slot <= to))
        all.push({ key, version, payload, sortValue: sorts ? Number.parseFloat(latin1(payload)) : undefined });
    }
    const hits = all
      .sort((one, other) => compareHits(one, other, isDescending))
      .slice(0, offset + count)
      .map((hit) => ({ ...hit, values: request.measures?.map(() => Number.parseFloat(latin1(hit.payload))) }));
    const wanted = hasContent ? hits.slice(request.contentFrom, request.contentTo) : [];
    return encodeShardResult({
      slots,
      schemaChecksum: this.checksums.get(shard) ?? 0,
      prefixes: this.prefixes,
      total: all.length,
      hits,
      contents: wanted.map(({ payload }) => array([bulkText("n"), bulk(payload)])),
    });
  }
}

/** A fake node with the index `i`, and the documents `d:0` and so on, each with its number as its value. */
export function indexedWorld(documents: number, options: FakeNodeOptions = {}): World & { shards: FakeShards } {
  const result = world({ shards: 3, ...options });
  const { node, client } = result;
  const shards = new FakeShards(node);
  node.manual = false;
  client.ask(...CREATE);
  for (let at = 0; at < documents; at += 1) client.ask("SET", `d:${at}`, `${at}`);
  node.manual = options.manual ?? false;
  node.executed.length = 0;
  node.recordedEvents.length = 0;
  return { ...result, shards };
}
