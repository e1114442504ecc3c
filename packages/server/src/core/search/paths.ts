import { LEVEL_8, latin1Bytes, rulesAt } from "../base/index.ts";
import { Char, endOf, JsonError, type JsonPath, parsePath } from "../json/index.ts";
import { shown } from "./errors.ts";
import { SearchError } from "./model.ts";
import { NameTable, NO_NAME } from "./name-table.ts";

/** Bounds the time and memory for the paths of one command, which may contain regular expressions. */
const PARSE_WORK_MAX = 32 * 1024 * 1024;

export function parsePaths(sources: readonly string[]): JsonPath[] {
  let work = 0;
  const charge = (more: number): void => {
    work += more;
    if (work > PARSE_WORK_MAX) throw new SearchError("ERR the JSON paths are too long or too complex");
  };
  return sources.map((source) => {
    try {
      // No document exists yet that could show whether `$.a+b` is an expression, so it is a name, as in JSON.SET.
      return parsePath(latin1Bytes(source), charge, rulesAt(LEVEL_8), true);
    } catch (error) {
      if (!(error instanceof JsonError)) throw error;
      throw new SearchError(`Invalid JSONPath '${shown(source)}': ${error.message}`);
    }
  });
}

/** Evaluates, in one pass over a document, all those paths of a list that name a member of its root. */
export class RootMembers {
  readonly #keys: NameTable;
  /** By the number of the key. A member that was not found starts at 0. */
  readonly #starts: number[];
  readonly #ends: number[];

  constructor(paths: readonly JsonPath[]) {
    this.#keys = new NameTable(paths.map((path) => (path.steps.length === 1 ? path.lastKey : undefined)));
    this.#starts = this.#keys.names.map(() => 0);
    this.#ends = this.#keys.names.map(() => 0);
  }

  /** Whether the path at this position of the list is such a path. */
  covers(path: number): boolean {
    return this.#keys.numbers[path] !== NO_NAME;
  }

  /** Searches canonical text, up to the last member that is wanted. */
  search(text: Uint8Array): void {
    const starts = this.#starts;
    for (let key = 0; key < starts.length; key += 1) starts[key] = 0;
    if (text[0] !== Char.openBrace) return;
    for (let at = 1, left = starts.length; left > 0 && at < text.length - 1; ) {
      const keyEnd = endOf(text, at);
      const end = endOf(text, keyEnd + 1);
      const key = this.#keys.find(text, at, keyEnd);
      if (key !== NO_NAME) {
        starts[key] = keyEnd + 1;
        this.#ends[key] = end;
        left -= 1;
      }
      at = end + 1;
    }
  }

  /** The offset of a covered path's value in the text that was searched last, or 0 if it has none. */
  startOf(path: number): number {
    return this.#starts[this.#keys.numbers[path] as number] as number;
  }

  endOf(path: number): number {
    return this.#ends[this.#keys.numbers[path] as number] as number;
  }
}
