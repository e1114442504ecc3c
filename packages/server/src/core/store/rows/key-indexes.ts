import type { SpaceId } from "../../base/index.ts";
import type { Block } from "./arena.ts";
import { KeyIndex } from "./key-index.ts";
import { At } from "./row-layout.ts";
import type { TableMemory } from "./table-memory.ts";

/** The homes that rows in memory name. A dead one stays until none does. */
export class KeyIndexes {
  readonly #tables: TableMemory;
  readonly #byNumber: Map<number, KeyIndex> = new Map();
  #made = 0;

  constructor(tables: TableMemory) {
    this.#tables = tables;
  }

  add(keyspaceId: SpaceId, known: boolean, hasPages: boolean): KeyIndex {
    this.#made += 1;
    const keyIndex = new KeyIndex(this.#made, keyspaceId, this.#tables, known, hasPages);
    this.#byNumber.set(keyIndex.number, keyIndex);
    return keyIndex;
  }

  /** Of the row at this word of the page. */
  of(block: Block, at: number): KeyIndex {
    return this.#byNumber.get(block.words[at + At.keyIndex] as number) as KeyIndex;
  }

  /** The dead ones of which this is said are named by no row that anybody will look at. */
  forgetDropped(which: (droppedIn: number) => boolean): void {
    for (const keyIndex of this.#byNumber.values())
      if (keyIndex.dropped && which(keyIndex.droppedIn)) this.#byNumber.delete(keyIndex.number);
  }
}
