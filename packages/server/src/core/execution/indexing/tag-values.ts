import { type Hit, type Schema, SearchError } from "../../search/index.ts";
import { type SegmentOptions, type SegmentSearch, type SegmentState, tagsIn, type Work } from "../../segments/index.ts";

/** The result of FT.TAGVALS on one shard. Each tag is the key of a hit, so the shards' tags are merged like hits. */
export function* tagValues(
  name: string,
  { schema, options }: { readonly schema: Schema; readonly options: SegmentOptions },
  states: readonly SegmentState[],
  { expiry, slots, memory }: SegmentSearch,
): Work<{ readonly total: number; readonly hits: readonly Hit[] }> {
  const field = schema.fields.findIndex((one) => one.name === name);
  if (schema.fields[field]?.type !== "tag") throw new SearchError(field < 0 ? "No such field" : "Not a tag field");
  const tags = yield* tagsIn(states, { field, expiry, slots, memory }, options);
  return { total: tags.length, hits: tags.map((key) => ({ key, version: 0, sortValue: undefined })) };
}
