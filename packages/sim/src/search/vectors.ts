/** Vectors, and their distances. */

import { latin1, latin1Bytes } from "sherd/core/base";
import type { Random } from "../world/index.ts";
import type { Condition, Fields } from "./condition.ts";
import type { Metric } from "./features.ts";

export const DIMENSIONS = 4;
/** With this element in a vector, a byte cannot tell the small ones apart. */
const LARGE = 500;
/** Vectors have small integers, so that only cosines are rounded. None of those is near a radius. */
const RADII = { l2: [4, 18, LARGE ** 2 + 9], ip: [0, 1, 3], cosine: [0.137, 0.913, 1.291] } as const;

export interface Target {
  readonly metric: Metric;
  readonly elements: readonly number[];
}

/** Many distances are equal, and many more are equal after quantization. The vector is never zero. */
export const drawVector = (random: Random): number[] => [
  random.pick([0, LARGE, LARGE]),
  random.below(7) - 3,
  random.below(7) - 3,
  random.pick([-2, 1, 3]),
];

export const blobOf = (elements: readonly number[]): string =>
  latin1(new Uint8Array(Float32Array.from(elements).buffer));

export const elementsIn = (blob: string): number[] => [...new Float32Array(Uint8Array.from(latin1Bytes(blob)).buffer)];

const dot = (one: readonly number[], other: readonly number[]): number =>
  one.reduce((sum, element, at) => sum + element * (other[at] as number), 0);

export function distanceOf({ metric, elements }: Target, { e }: Fields): number | undefined {
  if (e === undefined) return undefined;
  if (metric === "l2") return dot(e, e) - 2 * dot(e, elements) + dot(elements, elements);
  return 1 - dot(e, elements) / (metric === "ip" ? 1 : Math.sqrt(dot(e, e) * dot(elements, elements)));
}

/** The query must have the target as its parameter `q`. */
export function drawVectorRange(random: Random, target: Target): Condition {
  const radius = random.pick(RADII[target.metric]);
  return {
    text: `@e:[VECTOR_RANGE ${radius} $q]`,
    holds: (fields) => (distanceOf(target, fields) ?? Number.POSITIVE_INFINITY) <= radius,
  };
}
