/** What the naive matcher sees of a document. The names are those of the fields. */
export interface Fields {
  readonly t: readonly string[];
  readonly n: readonly number[];
  /** The number of the write that has made the document. */
  readonly v: readonly number[];
  /** The numbers of the field that FT.ALTER adds. */
  readonly m: readonly number[];
  /** The words of two text fields, without stop words. */
  readonly x: readonly string[];
  readonly y: readonly string[];
  readonly e: readonly number[] | undefined;
  /** The longitude and the latitude. */
  readonly g: readonly number[] | undefined;
}

/** A part of a query, and its meaning. */
export interface Condition {
  readonly text: string;
  readonly holds: (fields: Fields) => boolean;
  /** Returns the score of a match among all documents of its shard. Only conditions with words have one. */
  readonly score?: ((fields: Fields, all: readonly Fields[]) => number) | undefined;
}

export const ALL: Condition = { text: "*", holds: () => true };

function sumOf(conditions: readonly Condition[]): Condition["score"] {
  if (conditions.every(({ score }) => score === undefined)) return undefined;
  return (fields, all) =>
    conditions.reduce((sum, { holds, score }) => sum + (holds(fields) ? (score?.(fields, all) ?? 0) : 0), 0);
}

export const allOf = (...conditions: readonly Condition[]): Condition => ({
  text: conditions.map(({ text }) => `(${text})`).join(" "),
  holds: (fields) => conditions.every(({ holds }) => holds(fields)),
  score: sumOf(conditions),
});

export const anyOf = (...conditions: readonly Condition[]): Condition => ({
  text: conditions.map(({ text }) => `(${text})`).join(" | "),
  holds: (fields) => conditions.some(({ holds }) => holds(fields)),
  score: sumOf(conditions),
});

export const not = ({ text, holds }: Condition): Condition => ({
  text: `-(${text})`,
  holds: (fields) => !holds(fields),
});

export const optional = (condition: Condition): Condition => ({
  text: `~(${condition.text})`,
  holds: () => true,
  score: sumOf([condition]),
});

export const weighted = ({ text, holds, score }: Condition, weight: number): Condition => ({
  text: `(${text})=>{$weight: ${weight}}`,
  holds,
  score: score && ((fields, all) => weight * score(fields, all)),
});
