import type { VectorSpec } from "../../search/index.ts";
import { RecordColumnWriter } from "../column.ts";
import { DROPPED } from "../field-values.ts";
import { IntegerList, lowerBound } from "../lists.ts";
import { FieldPart, type SegmentWriter, sectionOf } from "../segment.ts";
import { STEP_COST, type Work } from "../work.ts";
import { ElementCodec } from "./elements.ts";
import { putQuantized, quantizedBytesOf } from "./quantization.ts";

/** Vectors are collected in chunks that grow up to this size, so that none is copied to make room. */
const CHUNK_BYTES_MAX: number = 256 * 1024;
/** The costs of writing a document's record, and each of its bytes. */
const RECORD_COST = 64;
export const COPIED_BYTE_COST = 2;

/** A scan passes all quantized vectors, which is quicker with larger blocks. */
export const codesColumnOf = (writer: SegmentWriter): RecordColumnWriter =>
  new RecordColumnWriter(writer, 4 * writer.options.blockBytes);

/** The vectors of one field in the documents of a `SegmentBuilder`, which must arrive in ascending order. */
export class VectorValues {
  readonly #spec: VectorSpec;
  readonly #codec: ElementCodec;
  /** Each vector is in one chunk, first quantized and then at full precision. */
  readonly #chunks: Uint8Array[] = [];
  #chunkEnd = 0;
  /** These have an item for each vector. */
  readonly #documents: IntegerList = new IntegerList();
  readonly #chunkNumbers: IntegerList = new IntegerList();
  readonly #starts: IntegerList = new IntegerList();

  constructor(spec: VectorSpec) {
    this.#spec = spec;
    this.#codec = new ElementCodec(spec);
  }

  /** Returns the memory that the vector takes. */
  add(document: number, elements: Float64Array): number {
    const quantizedBytes = quantizedBytesOf(this.#spec);
    const bytes = quantizedBytes + this.#codec.bytes;
    let chunk = this.#chunks.at(-1);
    if (chunk === undefined || this.#chunkEnd === chunk.length) {
      chunk = new Uint8Array(bytes * Math.min(this.#documents.length + 1, Math.ceil(CHUNK_BYTES_MAX / bytes)));
      this.#chunks.push(chunk);
      this.#chunkEnd = 0;
    }
    putQuantized(chunk, this.#chunkEnd, this.#spec, elements);
    chunk.set(this.#codec.encode(elements), this.#chunkEnd + quantizedBytes);
    this.#documents.push(document);
    this.#chunkNumbers.push(this.#chunks.length - 1);
    this.#starts.push(this.#chunkEnd);
    this.#chunkEnd += bytes;
    return bytes;
  }

  /** `numbers` has each document's number in the segment, or DROPPED. */
  *write(writer: SegmentWriter, field: number, numbers: Int32Array): Work {
    const quantizedBytes = quantizedBytesOf(this.#spec);
    const [codes, vectors] = [codesColumnOf(writer), new RecordColumnWriter(writer)];
    yield* this.#writeColumn(codes, numbers, 0, quantizedBytes);
    codes.finish(sectionOf(field, FieldPart.codes));
    yield* this.#writeColumn(vectors, numbers, quantizedBytes, this.#codec.bytes);
    vectors.finish(sectionOf(field, FieldPart.vectors));
  }

  /** Makes room for all vectors of a document, so that a large record is not copied while it grows. */
  #reserve({ records: { out } }: RecordColumnWriter, first: number, bytes: number): void {
    const documents = this.#documents;
    const end = lowerBound(documents.items.subarray(0, documents.length), documents.at(first) + 1, first);
    out.rewind(out.skip((end - first) * bytes));
  }

  *#writeColumn(column: RecordColumnWriter, numbers: Int32Array, offset: number, bytes: number): Work {
    const documents = this.#documents;
    let cost = 0;
    for (let document = 0, next = 0; document < numbers.length; document += 1) {
      const isKept = numbers[document] !== DROPPED;
      if (isKept && next + 1 < documents.length && documents.at(next + 1) === document)
        this.#reserve(column, next, bytes);
      for (; next < documents.length && documents.at(next) === document; next += 1) {
        const from = this.#starts.at(next) + offset;
        if (isKept) column.records.append(this.#chunks[this.#chunkNumbers.at(next)] as Uint8Array, from, from + bytes);
        cost += COPIED_BYTE_COST * bytes;
      }
      if (isKept) column.endRecord();
      cost += RECORD_COST;
      if (cost < STEP_COST) continue;
      yield cost;
      cost = 0;
    }
    yield cost;
  }
}
