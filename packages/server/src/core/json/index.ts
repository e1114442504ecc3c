/**
 * JSON documents as canonical text (docs/formats/values.md). No tree of objects is ever built: a value is an offset
 * into the text, a read is a slice, and a write is a list of edits. `path/` has JSONPath, and `regex/` the regular
 * expressions of its filters (docs/use/json.md). Commands use a `JsonText`, which is one array, or for a large document
 * a list of chunks that are loaded on demand (`chunks/`).
 *
 * Invariants:
 * - Only `canonicalJson` validates JSON. Every other function expects canonical text, and the offset of a value in it.
 * - No function changes its arguments. A result may be a view of an argument.
 * - Results, errors and charges depend only on the arguments, and are part of the format level.
 * - A function without a `Charge` takes time in proportion to the bytes that it passes, and its caller charges for it.
 *
 * This folder knows nothing about commands or storage.
 */

export { type Chunk, type ChunkSource, KeyBudget } from "./chunks/chunk-list.ts";
export { ChunkedText } from "./chunks/chunked-text.ts";
export { CHUNK_BYTE_WORK, CHUNKS_MAX, splitIntoChunks } from "./chunks/rewrite.ts";
export { Summarizer } from "./chunks/summary.ts";
export { equalValues } from "./equality.ts";
export { formatJson, type JsonFormat } from "./format.ts";
export { type Charge, checkDocumentLength, JSON_BYTES_MAX, JSON_DEPTH_MAX, JsonError, SCAN_WORK } from "./limits.ts";
export { mergePatch } from "./merge-patch.ts";
export { encodeNumber, numberAt } from "./numbers.ts";
export { canonicalJson } from "./parser.ts";
export { parsePath } from "./path/parse.ts";
export { type Match, select } from "./path/select.ts";
export type { JsonPath } from "./path/syntax.ts";
export { codePointAt } from "./regex/code-points.ts";
export { type Edit, splice } from "./splice.ts";
export { encodeString, stringAt, utf8LengthAt, writeCodePoint } from "./strings.ts";
export { Char } from "./syntax.ts";
export { allOf, FlatText, type JsonText, type Range } from "./text.ts";
export { Children, depthOf, endOf, type JsonType, typeAt } from "./values.ts";
