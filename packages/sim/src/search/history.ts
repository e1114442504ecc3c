import { Violation } from "../world/index.ts";
import { ALIAS, INDEXES, type IndexName } from "./indexes.ts";
import { contentOf, matches } from "./matches.ts";
import { type Asked, type Page, showCommand } from "./replies.ts";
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

/** A change of the definitions. "alias" points the alias at the index, and "unalias" removes it from any index. */
export interface IndexChange {
  readonly kind: "create" | "drop" | "alter" | "alias" | "unalias";
  readonly index: IndexName;
}

/** A reply, or an error that says that the index or its added field does not exist. */
export type Answer = Page | "no index" | "no field";

const MISSING: KeyState & Span = { value: undefined, since: 0, began: 0, ended: 0 };

const overlaps = (span: Span, from: number, to: number): boolean => span.ended > from && span.began < to;

/** The requests as the clients saw them. Each key has one writer, which sends one write of it at a time. */
export class SearchHistory {
  /** The commands that may replace any key: flushes, swaps and FT.DROPINDEX DD. */
  readonly wipes: Span[] = [];
  readonly changes: (Span & IndexChange)[] = [];
  readonly searches: (Span & { readonly asked: Asked; readonly answer: Answer })[] = [];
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
    for (const { asked, answer, ...span } of this.searches) {
      this.#checkDefinition(asked, answer, span, wipes);
      if (typeof answer === "string") continue;
      for (const key of this.#writes.keys()) checked += Number(this.#checkKey(key, asked, answer, span, wipes));
    }
    return checked;
  }

  /** Returns the index of the last such change that was acknowledged before a search, unless it may have been undone. */
  #lasting(kind: IndexChange["kind"], name: string, search: Span, wipes: readonly Span[]): IndexName | undefined {
    const last = this.changes.findLast(
      (one) => one.kind === kind && (name === ALIAS || one.index === name) && one.ended < search.began,
    );
    if (last === undefined) return undefined;
    const movesAlias = (one: IndexChange): boolean =>
      one.kind === "unalias" || (one.kind === "alias" && one.index !== last.index);
    const undoes = (one: IndexChange): boolean =>
      (one.kind === "drop" && one.index === last.index) || (kind === "alias" && movesAlias(one));
    const removals = [...wipes, ...this.changes.filter(undoes)];
    return removals.some((removal) => overlaps(removal, last.began, search.ended)) ? undefined : last.index;
  }

  #checkDefinition(asked: Asked, answer: Answer, span: Span, wipes: readonly Span[]): void {
    const name = asked.search.index;
    const index = this.#lasting(name === ALIAS ? "alias" : "create", name, span, wipes);
    if (index === undefined) return;
    const detail = `${showCommand(asked)}, at moment ${span.began}`;
    if (answer === "no index") throw new Violation("an index exists until it is dropped", detail);
    const definition = answer === "no field" ? undefined : answer.definition;
    const isOtherIndex = definition !== undefined && definition.type !== INDEXES[index];
    const lacksField = definition?.isAltered !== true && this.#lasting("alter", index, span, wipes) !== undefined;
    if (isOtherIndex || lacksField) throw new Violation("a search uses the current definition", detail);
  }

  #checkKey(key: string, asked: Asked, page: Page, { began, ended }: Span, wipes: readonly Span[]): boolean {
    const { search } = asked;
    const shown = page.rows.get(key);
    if (shown === undefined && !page.isWhole) return false;
    const writes = this.#writes.get(key) ?? [];
    const possible = writes
      .slice(writes.findLastIndex((write) => write.ended < began))
      .filter((one) => one.began < ended);
    const expected: (string | undefined)[] = [];
    for (const { value, since } of possible) {
      if (value === "unknown" || wipes.some((wipe) => overlaps(wipe, since, ended))) return false;
      for (const definition of [page.definition, { ...page.definition, isOld: false }])
        expected.push(value && matches(search, definition, key, value) ? contentOf(search, value) : undefined);
    }
    if (expected.includes(shown)) return true;
    const show = (content: string | undefined): string => (content === undefined ? "no match" : `[${content}]`);
    const what = `${key} is ${show(shown)}, but should be ${expected.map(show).join(" or ")}`;
    const detail = `${showCommand(asked)}, moments ${began} to ${ended}: ${what}`;
    throw new Violation("a search sees every acknowledged write", detail);
  }
}
