/**
 * A dictionary maps terms to their *postings*, the ascending numbers of the documents that have them.
 *
 * It consists of record blocks. A record has the u16 length of a term, the term, and the u32 number of its postings.
 * A few postings follow. Otherwise that number has the flag IN_BLOCKS, the postings are in blocks of their own, and the
 * record has the first document and the number of each such block. A posting is a u32, except for words
 * (`text/postings.ts`).
 *
 * The directory is a record block too. It has a record for each of the dictionary's blocks, with the u32 number and the
 * shortest prefix of its first term that is above the previous block. A last record has the u32 number of the filter's
 * first block, and the u32 count of its blocks.
 */

import { assert, ByteWriter, EMPTY_BYTES, u16At } from "../base/index.ts";
import { hashOf } from "./bytes-table.ts";
import { writeFilter } from "./filter.ts";
import { IntegerList, RecordList } from "./lists.ts";
import type { SegmentWriter } from "./segment.ts";
import { writePosting } from "./text/postings.ts";
import type { Work } from "./work.ts";

export const IN_BLOCKS: number = 2 ** 31;
/** A term's postings take at most this share of a block of the dictionary. */
const INLINE_SHARE_MAX: number = 1 / 8;
/** With fewer long terms in a block, the directory would be nearly as large as the dictionary. */
const BLOCK_TERMS_MIN = 8;

export class DictionaryWriter {
  readonly #writer: SegmentWriter;
  readonly #directory: RecordList = new RecordList();
  readonly #records: RecordList = new RecordList();
  readonly #hashes: IntegerList = new IntegerList();
  /** The current term's postings that are in no block yet, and the entries of its blocks. */
  readonly #postings: ByteWriter = new ByteWriter(64);
  readonly #postingBlocks: IntegerList = new IntegerList();
  #count = 0;
  /** The first document in `#postings`, and the current term's last one. */
  #firstDocument = 0;
  #lastDocument = 0;
  /** The last term of the previous block. */
  #lastTerm: Uint8Array = EMPTY_BYTES;

  constructor(writer: SegmentWriter) {
    this.#writer = writer;
  }

  /** Adds a posting to the term that the next `endTerm` names. */
  add(document: number): void {
    if (this.#postings.length === 0) this.#firstDocument = document;
    this.#postings.u32(document);
    this.#endPosting(document);
  }

  /** The same for a word, with its encoded occurrences. */
  addOccurrences(document: number, bytes: Uint8Array, from: number, to: number): void {
    const isFirst = this.#postings.length === 0;
    if (isFirst) this.#firstDocument = document;
    writePosting(this.#postings, isFirst ? document : document - this.#lastDocument, bytes, from, to);
    this.#endPosting(document);
  }

  /** Whether the document may be the current term's next posting. */
  isInOrder(document: number): boolean {
    return this.#count === 0 || document > this.#lastDocument;
  }

  #endPosting(document: number): void {
    assert(this.isInOrder(document), "the postings of a term are ascending");
    assert(document >= 0 && document < this.#writer.documents, "a posting names a document of its segment");
    this.#lastDocument = document;
    this.#count += 1;
    if (this.#postings.length >= this.#writer.options.blockBytes) this.#endPostingBlock();
  }

  #endPostingBlock(): void {
    const postings = this.#postings;
    this.#postingBlocks.push(this.#firstDocument);
    this.#postingBlocks.push(this.#writer.append(postings.raw.slice(0, postings.length)));
    postings.reset();
  }

  /** Terms must be ascending. A term without postings is left out. */
  endTerm(bytes: Uint8Array, from: number, to: number): void {
    if (this.#count === 0) return;
    const { seed, blockBytes } = this.#writer.options;
    const records = this.#records;
    const [postings, blocks] = [this.#postings, this.#postingBlocks];
    const isInline = blocks.length === 0 && postings.length <= blockBytes * INLINE_SHARE_MAX;
    if (!isInline && postings.length > 0) this.#endPostingBlock();
    records.out.u16(to - from);
    records.append(bytes, from, to);
    records.out.u32(isInline ? this.#count : this.#count + IN_BLOCKS);
    records.append(postings.raw, 0, postings.length);
    for (let at = 0; at < blocks.length; at += 1) records.out.u32(blocks.at(at));
    records.endRecord();
    postings.reset();
    blocks.length = 0;
    this.#count = 0;
    this.#hashes.push(hashOf(seed, bytes, from, to));
    if (records.blockBytes >= blockBytes && records.length >= BLOCK_TERMS_MIN) this.#endBlock();
  }

  #endBlock(): void {
    const [first, last] = [this.#termAt(0), this.#termAt(this.#records.length - 1)];
    let shared = 0;
    while (shared < this.#lastTerm.length && first[shared] === this.#lastTerm[shared]) shared += 1;
    this.#directory.out.u32(this.#writer.append(this.#records.toBlock()));
    this.#directory.append(first, 0, Math.min(first.length, shared + 1));
    this.#directory.endRecord();
    this.#lastTerm = last.slice();
    this.#records.clear();
  }

  #termAt(index: number): Uint8Array {
    const record = this.#records.view(index);
    return record.subarray(2, 2 + u16At(record, 0));
  }

  *finish(section: number): Work {
    if (this.#records.length > 0) this.#endBlock();
    const directory = this.#directory;
    if (directory.length === 0) return;
    // A filter would save nothing if it were as many blocks as the dictionary.
    const filter = directory.length === 1 ? [] : yield* writeFilter(this.#writer, this.#hashes);
    directory.out.u32(filter[0] ?? 0);
    directory.out.u32(filter.length);
    directory.endRecord();
    this.#writer.endSection(section, directory.toBlock());
  }
}
