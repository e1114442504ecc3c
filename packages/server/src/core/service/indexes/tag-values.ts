import { bytesEqual, latin1, latin1Bytes } from "../../base/index.ts";
import { bulk, searchError } from "../../execution/commands/index.ts";
import { SEARCH_MS_MAX } from "../../execution/state-machine/index.ts";
import { NAME_BYTES_MAX, RESULTS_MAX, TOO_MANY_TAGS } from "../../search/index.ts";
import { BUILD_WAIT_MS, type SearchPlan } from "./cluster-search.ts";
import { Items, type ReplyBuilder } from "./search-reply.ts";

/** The tags arrive in order, each once from every shard that has it. */
function distinctTags(resp: 2 | 3): ReplyBuilder {
  const items = new Items(resp);
  let count = 0;
  let last: Uint8Array | undefined;
  return {
    add({ key }) {
      if (last !== undefined && bytesEqual(last, key)) return;
      last = key;
      count += 1;
      if (count <= RESULTS_MAX) items.push(bulk(key));
    },
    finish: () => (count > RESULTS_MAX ? searchError(TOO_MANY_TAGS) : items.finish("set")),
  };
}

/** FT.TAGVALS is a search for all documents, for which the shards send tags in place of keys. */
export const tagValuesPlan = (index: Uint8Array, field: Uint8Array, resp: 2 | 3): SearchPlan => ({
  args: [index, ...["*", "NOCONTENT"].map((word) => latin1Bytes(word))],
  // No field has a longer name.
  tagsOf: latin1(field.subarray(0, NAME_BYTES_MAX + 1)),
  offset: 0,
  count: Number.POSITIVE_INFINITY,
  isDescending: false,
  hasContent: false,
  timeoutMs: SEARCH_MS_MAX,
  buildWaitMs: BUILD_WAIT_MS,
  newReply: () => distinctTags(resp),
});
