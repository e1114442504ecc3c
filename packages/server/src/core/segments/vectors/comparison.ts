import type { VectorSpec, VectorTarget } from "../../search/index.ts";
import { Column, type ColumnPart, EVERY_BLOCK } from "../column.ts";
import { type IntegerList, recordStart } from "../lists.ts";
import { FieldPart, type Segment, sectionOf } from "../segment.ts";
import type { Work } from "../work.ts";
import { DISTANCES } from "./distance.ts";
import { ElementCodec } from "./elements.ts";
import { runBytesOf, Selected, type VectorKernel } from "./kernel.ts";
import { quantizedBytesOf, quantizedQuery } from "./quantization.ts";

/** The costs of a byte of quantized vectors, and of an element at full precision. */
const CODE_BYTE_COST: number = 1 / 4;
const ELEMENT_COST = 4;
/** Comparing this many bytes of vectors that are not wanted takes about as long as another call of the kernel. */
const GAP_BYTES_MAX = 512;

/** Receives the results of a scan, in the order of the documents. */
export interface BoundsSink {
  /** Documents whose lower bounds are above this may be left out. It may fall during a scan. */
  readonly limit: number;
  add(document: number, lower: number, upper: number): void;
}

/** Compares the vectors of documents with one target. A document's distance is that of its nearest vector. */
export class Comparison {
  readonly #target: VectorTarget;
  readonly #spec: VectorSpec;
  readonly #kernel: VectorKernel;
  readonly #query: Uint8Array;
  readonly #runBytes: number;
  readonly #codec: ElementCodec;

  constructor(target: VectorTarget, kernel: VectorKernel) {
    this.#target = target;
    this.#spec = target.spec;
    this.#kernel = kernel;
    this.#query = quantizedQuery(target.spec, target.elements);
    this.#runBytes = runBytesOf(target.spec);
    this.#codec = new ElementCodec(target.spec);
  }

  /** Finds bounds of the distances of ascending documents. `withoutVector` gets the documents that have none. */
  *scan(segment: Segment, documents: Uint32Array, sink: BoundsSink, withoutVector?: IntegerList): Work {
    const column = yield* Column.open(segment.forScan(), sectionOf(this.#target.field, FieldPart.codes));
    if (column === undefined) {
      if (withoutVector !== undefined) for (const document of documents) withoutVector.push(document);
      return;
    }
    const stepMax = 1 + Math.floor(GAP_BYTES_MAX / quantizedBytesOf(this.#spec));
    const use = (block: Uint8Array, part: ColumnPart): void => {
      if (withoutVector !== undefined) addEmpty(block, part, documents, withoutVector);
      for (let from = part.from; from < part.to; ) {
        const to = endOfRun(documents, from, part.to, stepMax);
        this.#scanRun(block, part.firstDocument, documents, from, to, sink);
        from = to;
      }
    };
    yield* column.visit(documents, EVERY_BLOCK, use, CODE_BYTE_COST);
  }

  /** Passes all vectors from the document at `from` to that before `to` to the kernel, also those of other documents. */
  #scanRun(block: Uint8Array, first: number, documents: Uint32Array, from: number, to: number, sink: BoundsSink): void {
    const { selected } = this.#kernel;
    const end = recordStart(block, (documents[to - 1] as number) - first + 1);
    // These are the least bounds so far of the document at `at`. The lower one is infinite if none has been selected.
    let at = from;
    let lower = Number.POSITIVE_INFINITY;
    let upper = Number.POSITIVE_INFINITY;
    for (let start = recordStart(block, (documents[from] as number) - first); start < end; start += this.#runBytes) {
      const vectors = block.subarray(start, Math.min(end, start + this.#runBytes));
      const count = this.#kernel.select(this.#spec, this.#query, vectors, sink.limit);
      for (let place = 0; place < count * Selected.length; place += Selected.length) {
        const position = start + (selected[place + Selected.offset] as number);
        for (; position >= recordStart(block, (documents[at] as number) - first + 1); at += 1) {
          if (lower < Number.POSITIVE_INFINITY) sink.add(documents[at] as number, lower, upper);
          lower = Number.POSITIVE_INFINITY;
          upper = Number.POSITIVE_INFINITY;
        }
        if (position < recordStart(block, (documents[at] as number) - first)) continue;
        lower = Math.min(lower, selected[place + Selected.lower] as number);
        upper = Math.min(upper, selected[place + Selected.upper] as number);
      }
    }
    if (lower < Number.POSITIVE_INFINITY) sink.add(documents[at] as number, lower, upper);
  }

  /** Returns the exact distance of each of the ascending documents, or NaN if it has no vector. */
  *distancesOf(segment: Segment, documents: Uint32Array): Work<Float64Array> {
    const { field, elements, spec } = this.#target;
    const [codec, distanceOf] = [this.#codec, DISTANCES[spec.metric]];
    const distances = new Float64Array(documents.length).fill(Number.NaN);
    const column = yield* Column.open(segment, sectionOf(field, FieldPart.vectors));
    const use = (block: Uint8Array, { firstDocument, from, to }: ColumnPart): void => {
      for (let at = from; at < to; at += 1) {
        const offset = (documents[at] as number) - firstDocument;
        const end = recordStart(block, offset + 1);
        for (let start = recordStart(block, offset); start + codec.bytes <= end; start += codec.bytes) {
          const distance = distanceOf(codec.decode(block, start), elements);
          if (!((distances[at] as number) <= distance)) distances[at] = distance;
        }
      }
    };
    const byteCost = (ELEMENT_COST * spec.dimensions + 128) / codec.bytes;
    if (column !== undefined) yield* column.visit(documents, EVERY_BLOCK, use, byteCost);
    return distances;
  }
}

/** Returns the end of the documents from `from` on whose numbers rise by at most `stepMax`. */
function endOfRun(documents: Uint32Array, from: number, to: number, stepMax: number): number {
  if ((documents[to - 1] as number) - (documents[from] as number) < to - from) return to;
  let end = from + 1;
  while (end < to && (documents[end] as number) - (documents[end - 1] as number) <= stepMax) end += 1;
  return end;
}

function addEmpty(
  block: Uint8Array,
  { firstDocument, from, to }: ColumnPart,
  documents: Uint32Array,
  out: IntegerList,
): void {
  for (let at = from; at < to; at += 1) {
    const offset = (documents[at] as number) - firstDocument;
    if (recordStart(block, offset) >= recordStart(block, offset + 1)) out.push(documents[at] as number);
  }
}
