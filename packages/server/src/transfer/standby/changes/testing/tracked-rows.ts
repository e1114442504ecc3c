import { latin1Bytes, slot } from "../../../../core/base/index.ts";
import { Rows } from "../../../../core/execution/commands/testing/rows.ts";
import { idOf } from "../../../../core/storage/btree/index.ts";
import { RowKind } from "../../../../core/storage/store/index.ts";
import { type Command, PageLoader } from "../../../data/index.ts";
import { TtlHolder } from "../../../replay/held-ttls.ts";
import { commandsOfChange } from "../index.ts";
import type { ChangeTarget, KeyVersion } from "../types.ts";

export const CAPABLE_TARGET: ChangeTarget = {
  server: { hasFieldExpiry: true, whyUnavailable: () => Promise.resolve(undefined) },
  ttls: new TtlHolder("suspended"),
};

/** Runs sherd's command handlers, and reports how one key has changed. */
export class TrackedRows extends Rows {
  /** The reads of the last call of `changes`. A miss is a lookup of a page that does not exist. */
  reads = { requests: 0, pages: 0, misses: 0 };
  readonly #key: Uint8Array;
  #before: KeyVersion | undefined;
  /** The earlier contents of the pages that were written since the last call of `changes`. */
  readonly #oldPages: Map<string, Uint8Array | undefined> = new Map();

  constructor(key: string) {
    super();
    this.#key = latin1Bytes(key);
    const put = this.pages.putPage.bind(this.pages);
    this.pages.putPage = (at, valueId, page, bytes) => {
      const name = `${valueId}:${page}`;
      if (!this.#oldPages.has(name)) this.#oldPages.set(name, this.pages.pages.get(name));
      put(at, valueId, page, bytes);
    };
  }

  /** Returns the commands for the changes since the last call. */
  async changes(target: ChangeTarget = CAPABLE_TARGET): Promise<Command[]> {
    const after = this.#version(new Map());
    const prefix = `${after === undefined || after.kind === RowKind.string ? 0 : idOf(after.payload)}:`;
    const names = [...this.#oldPages.keys()].filter((name) => name.startsWith(prefix));
    const writtenPages = new Set(names.map((name) => Number(name.slice(prefix.length))));
    const change = { slot: slot(0), key: this.#key, before: this.#before, after, writtenPages };
    const commands: Command[] = [];
    this.reads = { requests: 0, pages: 0, misses: 0 };
    for await (const command of commandsOfChange(change, target)) commands.push(command);
    this.skipChanges();
    return commands;
  }

  skipChanges(): void {
    this.#oldPages.clear();
    this.#before = this.#version(this.#oldPages);
  }

  #version(overlay: ReadonlyMap<string, Uint8Array | undefined>): KeyVersion | undefined {
    const row = this.metadata(slot(0), this.#key) ?? undefined;
    const pages = new PageLoader(async (refs) => {
      this.reads.requests += 1;
      const names = refs.map(({ valueId, page }) => `${valueId}:${page}`);
      const found = names.map((name) => (overlay.has(name) ? overlay : this.pages.pages).get(name));
      for (const page of found) this.reads[page === undefined ? "misses" : "pages"] += 1;
      return found;
    });
    return row && { ...row, pages };
  }
}
