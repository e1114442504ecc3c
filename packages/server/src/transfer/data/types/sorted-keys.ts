import { Char, Children } from "../../../core/json/index.ts";

/** Returns a canonical JSON text with the members of all its objects in the order of their keys. */
export function withSortedKeys(text: Uint8Array): Uint8Array {
  const sorted = new Uint8Array(text);
  sortWithin(sorted, 0, new Uint8Array(text.length));
  return sorted;
}

/** Sorting changes no value's length, so it works in place. */
function sortWithin(text: Uint8Array, at: number, scratch: Uint8Array): void {
  const isObject = text[at] === Char.openBrace;
  if (!isObject && text[at] !== Char.openBracket) return;
  const starts: number[] = [];
  const children = new Children(text, at);
  while (children.next()) {
    sortWithin(text, children.start, scratch);
    if (isObject) starts.push(children.memberStart);
  }
  if (starts.length < 2) return;
  const order = starts.map((_, index) => index);
  order.sort((one, other) => compareKeys(text, starts[one] as number, starts[other] as number));
  let length = 0;
  for (const index of order) {
    const end = (starts[index + 1] ?? children.end + 1) - 1;
    for (let from = starts[index] as number; from < end; from += 1) scratch[length++] = text[from] as number;
    scratch[length++] = Char.comma;
  }
  text.set(scratch.subarray(0, length - 1), at + 1);
}

/** An object's keys are unique, so two of them differ at the first closing quote or earlier. */
function compareKeys(text: Uint8Array, one: number, other: number): number {
  let at = 0;
  while (one !== other && text[one + at] === text[other + at]) at += 1;
  return (text[one + at] as number) - (text[other + at] as number);
}
