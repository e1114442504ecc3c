import { latin1Bytes } from "../../../core/base/index.ts";
import { smallValue } from "../../../core/execution/commands/index.ts";
import { ChunkedValue, type Item, scoreText, withFieldExpiry } from "./value.ts";

/**
 * Builds one hash, list, set or sorted set after another, from RDB, the lines of an export or stored rows. It copies the
 * parts of a small one straight into its packed form. The parts of any other one become items, which are views of the
 * given bytes.
 */
export class Packer {
  readonly #writer = new smallValue.Writer();
  #type: smallValue.CollectionName = "list";
  #isPairs = false;
  /** Defined once the collection no longer fits the packed form. */
  #large: ChunkedValue | undefined;

  begin(type: smallValue.CollectionName): void {
    this.#type = type;
    this.#isPairs = smallValue.partsPerElement(type) === 2;
    this.#large = undefined;
    this.#writer.begin(type, 0);
  }

  /**
   * Adds an item whose parts are ranges of `bytes`. The second range is ignored for a list or a set. A score must be
   * valid, and a field has no TTL.
   */
  addRanges(bytes: Uint8Array, from: number, to: number, secondFrom: number, secondTo: number): void {
    if (!this.#isPairs) {
      if (this.#fits(to - from)) this.#writer.add(bytes, from, to);
      else this.#addItem([bytes.subarray(from, to)]);
    } else if (this.#fits(to - from + secondTo - secondFrom)) {
      this.#writer.add(bytes, from, to);
      this.#writer.add(bytes, secondFrom, secondTo);
    } else this.#addItem([bytes.subarray(from, to), bytes.subarray(secondFrom, secondTo)]);
  }

  member(bytes: Uint8Array): void {
    this.addRanges(bytes, 0, bytes.length, 0, 0);
  }

  scored(member: Uint8Array, score: number): void {
    this.field(member, latin1Bytes(scoreText(score)), 0);
  }

  /** `expiresAtMs` is 0 for a field without a TTL. */
  field(name: Uint8Array, value: Uint8Array, expiresAtMs: number): void {
    if (expiresAtMs > 0 || !this.#fits(name.length + value.length))
      return this.#addItem(withFieldExpiry([name, value], expiresAtMs));
    this.#writer.add(name);
    this.#writer.add(value);
  }

  /** The caller disposes of the result, which may be empty. */
  end(): ChunkedValue {
    const large = this.#large;
    this.#large = undefined;
    return large ?? this.#packedValue();
  }

  #packedValue(): ChunkedValue {
    return ChunkedValue.ofPacked(this.#type, this.#writer.end()) ?? new ChunkedValue(this.#type);
  }

  /** Each part is preceded by its length. */
  #fits(bytes: number): boolean {
    return this.#large === undefined && this.#writer.length + bytes + (this.#isPairs ? 4 : 2) <= smallValue.BYTES_MAX;
  }

  #addItem(item: Item): void {
    this.#large ??= this.#packedValue();
    this.#large.add(item);
  }
}
