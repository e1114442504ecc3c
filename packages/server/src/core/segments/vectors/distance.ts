/** The exact distances. They are sums of doubles in the order of the elements, and are never NaN for finite elements. */

import type { VectorSpec } from "../../search/index.ts";

/** The product of two sums of squares neither overflows nor underflows if each is within this factor of 1. */
const SQUARES_MAX: number = 2 ** 500;
/** No sum of products overflows if both factors are divided by this. */
const SHRINKING: number = 2 ** 520;

export function largestMagnitudeOf(elements: Float64Array): number {
  let largest = 0;
  for (let at = 0; at < elements.length; at += 1) {
    const magnitude = Math.abs(elements[at] as number);
    if (magnitude > largest) largest = magnitude;
  }
  return largest;
}

const divided = (elements: Float64Array, divisor: number): Float64Array => elements.map((element) => element / divisor);

function squaredDistance(one: Float64Array, other: Float64Array): number {
  let sum = 0;
  for (let at = 0; at < one.length; at += 1) {
    const difference = (one[at] as number) - (other[at] as number);
    sum += difference * difference;
  }
  return sum;
}

function dot(one: Float64Array, other: Float64Array): number {
  let sum = 0;
  for (let at = 0; at < one.length; at += 1) sum += (one[at] as number) * (other[at] as number);
  return sum;
}

function innerProductDistance(one: Float64Array, other: Float64Array): number {
  const product = dot(one, other);
  if (Number.isFinite(product)) return 1 - product;
  return 1 - dot(divided(one, SHRINKING), divided(other, SHRINKING)) * SHRINKING * SHRINKING;
}

/** Returns NaN if a vector is zero, or too large or too small for this calculation. */
function cosineOf(one: Float64Array, other: Float64Array): number {
  let [product, squares, otherSquares] = [0, 0, 0];
  for (let at = 0; at < one.length; at += 1) {
    const element = one[at] as number;
    const otherElement = other[at] as number;
    product += element * otherElement;
    squares += element * element;
    otherSquares += otherElement * otherElement;
  }
  const fits = Math.max(squares, otherSquares) <= SQUARES_MAX && Math.min(squares, otherSquares) >= 1 / SQUARES_MAX;
  return fits ? product / Math.sqrt(squares * otherSquares) : Number.NaN;
}

function cosineDistance(one: Float64Array, other: Float64Array): number {
  let cosine = cosineOf(one, other);
  if (Number.isNaN(cosine)) {
    const [largest, otherLargest] = [largestMagnitudeOf(one), largestMagnitudeOf(other)];
    if (largest === 0 || otherLargest === 0) return 1;
    cosine = cosineOf(divided(one, largest), divided(other, otherLargest));
  }
  return 1 - Math.max(-1, Math.min(1, cosine));
}

export const DISTANCES: Readonly<Record<VectorSpec["metric"], (one: Float64Array, other: Float64Array) => number>> = {
  L2: squaredDistance,
  IP: innerProductDistance,
  COSINE: cosineDistance,
};
