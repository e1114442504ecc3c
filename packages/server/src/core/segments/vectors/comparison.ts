import type { VectorSpec, VectorTarget } from "../../search/index.ts";
import { Column, type ColumnPart, EVERY_BLOCK } from "../column.ts";
import { recordStart } from "../lists.ts";
import { FieldPart, type Segment, sectionOf } from "../segment.ts";
import type { Work } from "../work.ts";
import { DISTANCES } from "./distance.ts";
import { ElementCodec } from "./elements.ts";
import type { VectorKernel } from "./kernel.ts";
import { quantizedBytesOf, quantizedQuery } from "./quantization.ts";

/** The costs of a byte of quantized vectors, and of an element at full precision. */
const CODE_BYTE_COST: number = 1 / 4;
const ELEMENT_COST = 4;
/** Comparing this many bytes of vectors that are not wanted takes about as long as another call of the kernel. */
const GAP_BYTES_MAX = 512;

/** Receives the results of a scan, in the order of the documents. */
export interface BoundsSink {
  /** Documents whose lower bounds are above this are left out. It may fall during a scan. */
  readonly limit: number;
  add(document: number, lower: number, upper: number): void;
  addWithoutVector?(document: number): void;
}

/** Compares the vectors of documents with one target. A document's distance is that of its nearest vector. */
export class Comparison {
  readonly #target: VectorTarget;
  readonly #spec: VectorSpec;
  readonly #kernel: VectorKernel;
  readonly #query: Uint8Array;
  readonly #codec: ElementCodec;

  constructor(target: VectorTarget, kernel: VectorKernel) {
    this.#target = target;
    this.#spec = target.spec;
    this.#kernel = kernel;
    this.#query = quantizedQuery(target.spec, target.elements);
    this.#codec = new ElementCodec(target.spec);
  }

  /** Finds bounds of the distances of ascending documents. Returns how many of them have a vector. */
  *scan(segment: Segment, documents: Uint32Array, sink: BoundsSink): Work<number> {
    const column = yield* Column.open(segment.forScan(), sectionOf(this.#target.field, FieldPart.codes));
    if (column === undefined) {
      if (sink.addWithoutVector !== undefined) for (const document of documents) sink.addWithoutVector(document);
      return 0;
    }
    let count = 0;
    const use = (block: Uint8Array, part: ColumnPart): void => {
      count += this.#scanBlock(block, part, documents, sink);
    };
    yield* column.visit(documents, EVERY_BLOCK, use, CODE_BYTE_COST);
    return count;
  }

  #scanBlock(block: Uint8Array, part: ColumnPart, documents: Uint32Array, sink: BoundsSink): number {
    const { bounds } = this.#kernel;
    const size = quantizedBytesOf(this.#spec);
    let count = 0;
    // The kernel has the bounds of the vectors in this part of the block.
    let boundFrom = 0;
    let boundTo = 0;
    for (let at = part.from; at < part.to; at += 1) {
      const document = documents[at] as number;
      const end = recordStart(block, document - part.firstDocument + 1);
      let lower = Number.POSITIVE_INFINITY;
      let upper = Number.POSITIVE_INFINITY;
      let start = recordStart(block, document - part.firstDocument);
      if (start + size > end) {
        sink.addWithoutVector?.(document);
        continue;
      }
      for (; start + size <= end; start += size) {
        if (start >= boundTo || start < boundFrom) {
          const runEnd = Math.max(end, endOfRun(block, part, documents, at, size));
          boundFrom = start;
          boundTo = this.#kernel.bound(this.#spec, this.#query, block, start, runEnd);
        }
        const place = 2 * (((start - boundFrom) / size) | 0);
        if ((bounds[place] as number) < lower) lower = bounds[place] as number;
        if ((bounds[place + 1] as number) < upper) upper = bounds[place + 1] as number;
      }
      count += 1;
      if (lower <= sink.limit) sink.add(document, lower, upper);
    }
    return count;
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

/** Returns where the records end of those documents from the position `at` on that lie close together. */
function endOfRun(block: Uint8Array, part: ColumnPart, documents: Uint32Array, at: number, size: number): number {
  const stepMax = 1 + Math.floor(GAP_BYTES_MAX / size);
  let last = part.to - 1;
  if ((documents[last] as number) - (documents[at] as number) > last - at) {
    last = at;
    while (last + 1 < part.to && (documents[last + 1] as number) - (documents[last] as number) <= stepMax) last += 1;
  }
  return recordStart(block, (documents[last] as number) - part.firstDocument + 1);
}
