import { Violation } from "../world/index.ts";
import type { Asked, Page } from "./oracle.ts";
import { contentOf, type IndexName, matches } from "./queries.ts";
import type { Value } from "./values.ts";

/** The logical times of a request. If its outcome is unknown, it never ends. */
export interface Span {
  readonly began: number;
  readonly ended: number;
}

/** What a client knows about one of its keys. */
export interface KeyState {
  /** It is undefined if the key is missing or has another type, and "unknown" if the key or a field has a TTL. */
  readonly value: Value | undefined | "unknown";
  /** When the write began that has last replaced the whole key. */
  readonly since: number;
}

const MISSING: KeyState & Span = { value: undefined, since: 0, began: 0, ended: 0 };

const overlaps = (span: Span, from: number, to: number): boolean => span.ended > from && span.began < to;

/** The requests as the clients saw them. Each key has one writer, which sends one write of it at a time. */
export class SearchHistory {
  /** The commands that may replace any key: flushes, swaps and FT.DROPINDEX DD. */
  readonly wipes: Span[] = [];
  readonly creations: (Span & { readonly index: IndexName })[] = [];
  readonly drops: (Span & { readonly index: IndexName })[] = [];
  /** `page` is undefined if the reply said that the index does not exist. */
  readonly searches: (Span & { readonly asked: Asked; readonly page: Page | undefined })[] = [];
  readonly #writes: Map<string, (KeyState & Span)[]> = new Map();

  get keys(): Iterable<string> {
    return this.#writes.keys();
  }

  addKey(key: string): void {
    this.#writes.set(key, [MISSING]);
  }

  stateOf(key: string): KeyState {
    return this.#writes.get(key)?.at(-1) ?? MISSING;
  }

  addWrite(key: string, write: KeyState & Span): void {
    this.#writes.get(key)?.push(write);
  }

  /** `flushes` are those of other workloads. Returns the number of keys whose state a search had to show. */
  check(flushes: readonly Span[]): number {
    const wipes = [...this.wipes, ...flushes];
    let checked = 0;
    for (const { asked, page, ...span } of this.searches) {
      if (page === undefined) this.#checkMissingIndex(asked, span, wipes);
      else for (const key of this.#writes.keys()) checked += Number(this.#checkKey(key, asked, page, span, wipes));
    }
    return checked;
  }

  #checkMissingIndex({ search: { index }, args }: Asked, { began, ended }: Span, wipes: readonly Span[]): void {
    const created = this.creations.findLast((creation) => creation.index === index && creation.ended < began);
    const removals = [...wipes, ...this.drops.filter((drop) => drop.index === index)];
    if (created !== undefined && !removals.some((removal) => overlaps(removal, created.began, ended)))
      throw new Violation("an index exists until it is dropped", `FT.SEARCH ${args.join(" ")}, at moment ${began}`);
  }

  #checkKey(key: string, { search, args }: Asked, page: Page, { began, ended }: Span, wipes: readonly Span[]): boolean {
    const shown = page.rows.get(key);
    if (shown === undefined && page.rows.size < page.total) return false;
    const writes = this.#writes.get(key) ?? [];
    const possible = writes
      .slice(writes.findLastIndex((write) => write.ended < began))
      .filter((one) => one.began < ended);
    const expected: (string | undefined)[] = [];
    for (const { value, since } of possible) {
      if (value === "unknown" || wipes.some((wipe) => overlaps(wipe, since, ended))) return false;
      expected.push(value && matches(search, page.prefixes, key, value) ? contentOf(search, value) : undefined);
    }
    if (expected.includes(shown)) return true;
    const show = (content: string | undefined): string => (content === undefined ? "no match" : `[${content}]`);
    const what = `${key} is ${show(shown)}, but should be ${expected.map(show).join(" or ")}`;
    const detail = `FT.SEARCH ${args.join(" ")}, moments ${began} to ${ended}: ${what}`;
    throw new Violation("a search sees every acknowledged write", detail);
  }
}
