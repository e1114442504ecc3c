import { type Candidates, listOf, unionOf } from "../document-sets.ts";
import { IntegerList } from "../lists.ts";
import type { Matcher } from "../matching/matcher.ts";
import type { Segment } from "../segment.ts";
import type { Work } from "../work.ts";
import type { Comparison } from "./comparison.ts";

/** Matches the documents whose distances are at most the radius. */
export class Within implements Matcher {
  /** This is more than any other condition has, so that those narrow the candidates first. */
  readonly countMax: number = 2 ** 48;
  readonly #comparison: Comparison;
  readonly #segment: Segment;
  readonly #radius: number;

  constructor(comparison: Comparison, segment: Segment, radius: number) {
    this.#comparison = comparison;
    this.#segment = segment;
    this.#radius = radius;
  }

  *select(candidates: Candidates): Work<Uint32Array> {
    const limit = this.#radius;
    const [inside, uncertain] = [new IntegerList(), new IntegerList()];
    yield* this.#comparison.scan(this.#segment, listOf(candidates), {
      limit,
      add: (document, _, upper) => (upper <= limit ? inside : uncertain).push(document),
    });
    if (uncertain.length === 0) return inside.copy();
    const documents = uncertain.copy();
    const distances = yield* this.#comparison.distancesOf(this.#segment, documents);
    return unionOf(
      inside.copy(),
      documents.filter((_, at) => (distances[at] as number) <= limit),
    );
  }
}
