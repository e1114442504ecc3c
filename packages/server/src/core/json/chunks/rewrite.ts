/** Splits a text into chunks, and rewrites those that edits touch. The rules are in docs/formats/values.md. */

import { concatBytes, coverageProbe, smallBytes, smallCopy } from "../../base/index.ts";
import { SCAN_WORK } from "../limits.ts";
import { type Edit, lengthAfter } from "../splice.ts";
import type { Chunk, ChunkList, ChunkSource } from "./chunk-list.ts";
import { type LexerPosition, Summarizer, TEXT_START } from "./summary.ts";

/** All summaries must fit into a short row. The limit holds because any two neighbors exceed the target length. */
export const CHUNKS_MAX = 256;
/** The work of copying and summarizing one byte. */
export const CHUNK_BYTE_WORK: number = 1 + SCAN_WORK;

const targetBytesOf = (textBytes: number, chunkBytes: number): number =>
  Math.max(chunkBytes, Math.ceil((2 * textBytes) / CHUNKS_MAX));

function split(text: Uint8Array, start: LexerPosition, targetBytes: number): Chunk[] {
  const { length } = text;
  const count = length > 2 * targetBytes ? Math.ceil(length / targetBytes) : Math.min(length, 1);
  const summarizer = new Summarizer(start);
  return Array.from({ length: count }, (_, at) => {
    const bytes = text.subarray(Math.floor((at * length) / count), Math.floor(((at + 1) * length) / count));
    return { summary: summarizer.next(bytes), page: undefined, bytes };
  });
}

/** Returns the chunks of a whole text, which are views of it. */
export const splitIntoChunks = (text: Uint8Array, chunkBytes: number): Chunk[] =>
  split(text, TEXT_START, targetBytesOf(text.length, chunkBytes));

/** Edits that touch the chunks from `first` through `last`, which no other edit touches. */
interface Run {
  readonly first: number;
  last: number;
  readonly edits: Edit[];
}

/** Also loads the chunks in which an edit starts or ends. Those in between are dropped unread. */
function runsOf(list: ChunkList, edits: readonly Edit[]): Run[] {
  const runs: Run[] = [];
  const needed = new Set<Chunk>();
  for (const edit of edits) {
    if (edit.start === edit.end && edit.bytes.length === 0) continue;
    const first = list.indexAt(edit.start);
    const last = Math.max(first, list.indexAt(edit.end - 1));
    needed.add(list.chunk(first)).add(list.chunk(last));
    const run = runs.at(-1);
    if (run?.last === first) {
      run.last = last;
      run.edits.push(edit);
    } else runs.push({ first, last, edits: [edit] });
  }
  list.source.load([...needed]);
  return runs;
}

function rewrite(list: ChunkList, { first, last, edits }: Run, targetBytes: number): Chunk[] {
  let start = list.startOf(first);
  const end = list.startOf(last + 1);
  const length = lengthAfter(end - start, edits);
  list.source.charge(CHUNK_BYTE_WORK * length);
  const out = smallBytes(length);
  let at = 0;
  for (const edit of edits) {
    list.copyTo(out, at, { start, end: edit.start });
    at += edit.start - start;
    out.set(edit.bytes, at);
    at += edit.bytes.length;
    start = edit.end;
  }
  list.copyTo(out, at, { start, end });
  const chunks = split(out, list.chunk(first).summary, targetBytes);
  // A view would keep all of `out` in memory after later edits have replaced the other chunks.
  if (chunks.length > 1) for (const chunk of chunks) chunk.bytes = smallCopy(chunk.bytes as Uint8Array);
  return chunks;
}

function mergeSmall(chunks: Chunk[], targetBytes: number, source: ChunkSource): Chunk[] {
  const groups: [Chunk, ...Chunk[]][] = [];
  let groupBytes = targetBytes;
  for (const chunk of chunks) {
    groupBytes += chunk.summary.length;
    if (groupBytes <= targetBytes) groups.at(-1)?.push(chunk);
    else {
      groups.push([chunk]);
      groupBytes = chunk.summary.length;
    }
  }
  if (groups.length === chunks.length) return chunks;
  coverageProbe("json: chunks merged");
  source.load(groups.filter(({ length }) => length > 1).flat());
  return groups.flatMap((group) => {
    if (group.length === 1) return group;
    const merged = concatBytes(group.map(({ bytes }) => bytes as Uint8Array));
    source.charge(CHUNK_BYTE_WORK * merged.length);
    return split(merged, group[0].summary, targetBytes);
  });
}

/** An edit leaves the lexer's position after it as it was, so the other chunks keep their summaries. */
export function editedChunks(list: ChunkList, edits: readonly Edit[]): Chunk[] {
  const targetBytes = targetBytesOf(lengthAfter(list.length, edits), list.source.chunkBytes);
  const chunks: Chunk[] = [];
  let next = 0;
  for (const run of runsOf(list, edits)) {
    chunks.push(...list.chunks.slice(next, run.first), ...rewrite(list, run, targetBytes));
    next = run.last + 1;
  }
  return mergeSmall(chunks.concat(list.chunks.slice(next)), targetBytes, list.source);
}
