/** A change of one element reads at most this many pages, even in a sorted set, which has two trees. */
const PAGES = 8;

/**
 * A small cache of the pages that the running command has read last. A command returns to them to find another element,
 * and to edit what it has found. The cache also has each page's address in the store's memory (`Keyspace.lastAddress`),
 * which saves the edit a lookup. The addresses are valid only during the command.
 */
export class RecentPages {
  readonly #slots: number[] = new Array<number>(PAGES).fill(0);
  readonly #values: number[] = new Array<number>(PAGES).fill(0);
  readonly #numbers: number[] = new Array<number>(PAGES).fill(0);
  readonly #addresses: number[] = new Array<number>(PAGES).fill(0);
  readonly #bytes: (Uint8Array | undefined)[] = new Array<Uint8Array | undefined>(PAGES).fill(undefined);
  #count = 0;
  #next = 0;

  forget(): void {
    this.#count = 0;
    this.#next = 0;
  }

  add(slot: number, valueId: number, number: number, address: number, bytes: Uint8Array): void {
    const at = this.#next;
    this.#slots[at] = slot;
    this.#values[at] = valueId;
    this.#numbers[at] = number;
    this.#addresses[at] = address;
    this.#bytes[at] = bytes;
    this.#next = (at + 1) % PAGES;
    if (this.#count < PAGES) this.#count += 1;
  }

  #find(slot: number, valueId: number, number: number): number {
    for (let at = 0; at < this.#count; at += 1) {
      if (this.#numbers[at] === number && this.#values[at] === valueId && this.#slots[at] === slot) return at;
    }
    return -1;
  }

  /** Returns undefined if the page was not read recently or has been changed since. */
  read(slot: number, valueId: number, number: number): Uint8Array | undefined {
    const at = this.#find(slot, valueId, number);
    return at < 0 ? undefined : this.#bytes[at];
  }

  /** The address of a page that the caller is about to change, or 0 if the page was not read recently. */
  addressToEdit(slot: number, valueId: number, number: number): number {
    const at = this.#find(slot, valueId, number);
    if (at < 0) return 0;
    this.#bytes[at] = undefined;
    return this.#addresses[at] as number;
  }
}
