/** The commands that describe and search indexes. */
import type { RespValue } from "@sherd/client/protocol";
import { escaped, latin1, preview, unescaped, utf8Bytes } from "./bytes.ts";
import { bytesIn, type Caller, isDenial, type Page, pairsIn, type ReadPage, readFitting } from "./commands.ts";
import { childrenOf, rootOf } from "./json-tree.ts";
import { vectorPreview } from "./vectors.ts";

/** FT.INFO counts an index's documents, so a page has few indexes. */
const PAGE_INDEXES = 10;
const PAGE_RESULTS = 25;
/** A row has many cells, so each shows less than a list of values does. */
const CELL_BYTES = 120;

export interface IndexField {
  readonly name: Uint8Array;
  /** The field of a hash, or the path in a JSON document. */
  readonly source: string;
  readonly type: string;
  readonly options: readonly string[];
}

/** Its texts are escaped. */
export interface IndexInfo {
  readonly name: string;
  readonly aliases: readonly string[];
  readonly isJson: boolean;
  readonly prefixes: readonly string[];
  readonly fields: readonly IndexField[];
  readonly documents: number;
  readonly bytes: number;
  /** It is undefined unless the index is being built. */
  readonly indexedShare: number | undefined;
  readonly failures: number;
  readonly lastFailure: { readonly key: string; readonly reason: string } | undefined;
  /** Why the index has stopped, if it has. */
  readonly error: string | undefined;
}

const mapIn = (reply: RespValue | undefined): ReadonlyMap<string, RespValue> =>
  new Map(pairsIn(reply ?? []).map(([name, value]) => [latin1(name), value]));
const textIn = (reply: RespValue | undefined): string =>
  reply instanceof Uint8Array ? escaped(reply) : `${reply as number}`;
const textsIn = (reply: RespValue | undefined): string[] => ((reply ?? []) as RespValue[]).map(textIn);

function fieldIn(reply: RespValue): IndexField {
  const [, source = "", , , , type = "", ...options] = textsIn(reply);
  return { name: bytesIn(reply)[3] as Uint8Array, source, type, options };
}

export async function readIndex(caller: Caller, name: Uint8Array): Promise<IndexInfo> {
  const info = mapIn(await caller.call(["FT.INFO", name]));
  const [definition, errors] = [mapIn(info.get("index_definition")), mapIn(info.get("Index Errors"))];
  const numberOf = (item: string): number => Number(textIn(info.get(item)));
  const [reason, status] = [
    textIn(errors.get("last indexing error")),
    textIn(errors.get("background indexing status")),
  ];
  return {
    name: textIn(info.get("index_name")),
    aliases: textsIn(info.get("aliases")),
    isJson: textIn(definition.get("key_type")) === "JSON",
    prefixes: textsIn(definition.get("prefixes")),
    fields: (info.get("attributes") as RespValue[]).map(fieldIn),
    documents: numberOf("num_docs"),
    bytes: numberOf("inverted_sz_mb") * 1024 * 1024,
    indexedShare: numberOf("indexing") === 1 ? numberOf("percent_indexed") : undefined,
    failures: numberOf("hash_indexing_failures"),
    lastFailure: reason === "N/A" ? undefined : { key: textIn(errors.get("last indexing error key")), reason },
    error: status === "OK" ? undefined : status,
  };
}

export interface IndexRow {
  readonly name: string;
  /** The reason if FT.INFO has failed. */
  readonly info: IndexInfo | string;
}

export const indexPages =
  (from = 0): ReadPage<IndexRow> =>
  async (caller) => {
    const names = bytesIn(await caller.call(["FT._LIST"]));
    const describe = async (name: Uint8Array): Promise<IndexRow> => ({
      name: escaped(name),
      info: await readIndex(caller, name).catch((error: Error) => (isDenial(error) ? "no access" : error.message)),
    });
    const to = from + PAGE_INDEXES;
    const rows = await Promise.all(names.slice(from, to).map(describe));
    return { rows, next: to < names.length ? indexPages(to) : undefined };
  };

export interface IndexQuery {
  readonly index: Uint8Array;
  readonly isJson: boolean;
  readonly fields: readonly IndexField[];
  /** Its backslashes are those of the query language, so it is sent as it is. */
  readonly text: string;
}

export interface ResultRow {
  /** The key in escaped form, and its beginning. */
  readonly key: string;
  readonly label: string;
  /** The position among all results, from 1, and their number. */
  readonly position: number;
  readonly total: number;
  readonly score: number;
  /** One for each field of the query. It is undefined if the document lacks the field. */
  readonly cells: readonly (string | undefined)[];
}

function cellOf(value: Uint8Array | undefined, { type, options }: IndexField, isJson: boolean): string | undefined {
  if (value === undefined) return undefined;
  const isBinary = type === "VECTOR" && !isJson;
  const elementType = options[options.indexOf("data_type") + 1] ?? "";
  return (isBinary ? vectorPreview(value, elementType) : undefined) ?? preview(value, CELL_BYTES);
}

/** Such a path can match several values, as `$.tags[*]` does. */
const SEVERAL_MATCHES = /^\$.*([*?,:]|\.\.)/;

/** FT.SEARCH returns only the first match of a path. This returns a cell with all matches, if there are more. */
async function withAllMatches(caller: Caller, key: Uint8Array, { source }: IndexField, first: string | undefined) {
  if (!SEVERAL_MATCHES.test(source)) return first;
  try {
    const matches = (await caller.call(["JSON.GET", key, unescaped(source)])) as Uint8Array | null;
    return matches !== null && childrenOf(rootOf(matches), 0).total > 1 ? preview(matches, CELL_BYTES) : first;
  } catch (error) {
    if (!isDenial(error)) throw error;
    return first && `${first} (other values need JSON.GET)`;
  }
}

async function readResults(caller: Caller, query: IndexQuery, offset: number): Promise<Page<ResultRow>> {
  const { index, isJson, fields, text } = query;
  const returned = fields.flatMap(({ name }) => [name, "AS", name]);
  const search = ["FT.SEARCH", index, utf8Bytes(text.trim() || "*"), "DIALECT", "2", "WITHSCORES"];
  const [{ total, rows }, size] = await readFitting(caller, PAGE_RESULTS, async (limit, limited) => {
    const options = ["RETURN", `${returned.length}`, ...returned, "LIMIT", `${offset}`, `${limit}`];
    const [count, ...items] = (await limited.call([...search, ...options])) as RespValue[];
    const rowAt = async (at: number): Promise<ResultRow> => {
      const [key, score, content] = items.slice(3 * at, 3 * at + 3) as [Uint8Array, Uint8Array, RespValue];
      const values = mapIn(content) as ReadonlyMap<string, Uint8Array | null>;
      const cells = await Promise.all(
        fields.map(async (field) => {
          const first = cellOf(values.get(latin1(field.name)) ?? undefined, field, isJson);
          return isJson ? withAllMatches(limited, key, field, first) : first;
        }),
      );
      const [label, position] = [preview(key, CELL_BYTES), offset + at + 1];
      return { key: escaped(key), label, position, total: Number(count), score: Number(latin1(score)), cells };
    };
    const found = Array.from({ length: items.length / 3 }, (_, at) => rowAt(at));
    return { total: Number(count), rows: await Promise.all(found) };
  });
  return { rows, next: offset + size < total ? resultPages(query, offset + size) : undefined };
}

export const resultPages =
  (query: IndexQuery, offset = 0): ReadPage<ResultRow> =>
  (caller) =>
    readResults(caller, query, offset);
