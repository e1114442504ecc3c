import { bytesEqual } from "../../base/index.ts";
import { errorAt } from "../cursor.ts";
import { type Charge, JsonError, SCAN_WORK } from "../limits.ts";
import { Regex } from "../regex/regex.ts";
import { Children, typeAt } from "../values.ts";
import { type AmbiguousName, operatorAfter, type PropertyName } from "./ambiguous-name.ts";
import { compare, stringOf, type Value } from "./compare.ts";
import {
  type Condition,
  type JsonPath,
  type Operand,
  onlySelectorOf,
  type PathOperand,
  type Selector,
  type Step,
} from "./syntax.ts";

/** A selected value, as offsets into the document's text. */
export interface Match {
  readonly start: number;
  readonly end: number;
  /** The opening quote of the value's key if it is in an object, and otherwise `start`. */
  readonly memberStart: number;
  /** The number of arrays and objects around the value. */
  readonly depth: number;
}

/** Bounds the memory of the matches, and of the replies and edits that commands make of them. */
export const MATCHES_MAX = 1_000_000;
/** The work of skipping a child, of applying a selector, and of a condition or a match. */
const CHILD_WORK = 96;
export const SELECTOR_WORK = 64;
const CONDITION_WORK = 256;
export const MATCH_WORK = 128;

/** The evaluation of a path or an operand, which stops when it has the wanted number of matches. */
export interface Search {
  readonly steps: readonly Step[];
  readonly wanted: number;
  readonly matches: Match[];
  /** What the calls of `selectWithin` have found out about ambiguous names. */
  confirmed?: Set<AmbiguousName | PropertyName> | undefined;
}

/** Two matches show that an operand has no single value. */
const OPERAND_MATCHES = 2;
const SEVERAL_VALUES = "this operand matches several values; to test each, nest a filter, as in @.tags[?(@ == 'x')]";
const NO_LENGTH =
  "the length of an array or a string is not supported; test for an element, as in @.tags[2], or quote a member's name, as in ['length']";
const NO_DOTTED_INDEX = "an index needs brackets, as in [0]; quote a member's name, as in ['0']";

/**
 * Returns the first `wanted` values that the path selects in a canonical text. They need not be in the order of the
 * text: a union may reorder and repeat them, and `..` gives a value's own children before their descendants.
 */
export function select(path: JsonPath, text: Uint8Array, charge: Charge, wanted: number = MATCHES_MAX + 1): Match[] {
  const root = rootOf(text);
  if (path.isRoot) return [root];
  const selection = new Selection(text, charge);
  for (const steps of path.absoluteOperands)
    selection.absoluteMatches.push(selection.find(steps, root, OPERAND_MATCHES));
  const matches = selection.find(path.steps, root, Math.min(wanted, MATCHES_MAX + 1));
  checkMatchCount(matches);
  return matches;
}

export function checkMatchCount(matches: readonly Match[]): void {
  if (matches.length > MATCHES_MAX)
    throw new JsonError(`the path matches more than ${MATCHES_MAX} values; narrow it with a slice or a filter`);
}

/**
 * Continues a search from the step at `position` in `value`, whose bytes are `text`. No operand may start at `$`.
 * `document` returns the whole text, which only an ambiguous name needs.
 */
export function selectWithin(
  search: Search,
  position: number,
  value: Match,
  text: Uint8Array,
  charge: Charge,
  document: () => Uint8Array,
): void {
  const { matches } = search;
  const first = matches.length;
  const selection = new Selection(text, charge, document);
  selection.confirmed = search.confirmed;
  selection.applyStep(search, position, 0, value.depth);
  search.confirmed = selection.confirmed;
  const base = value.start;
  for (let at = first; base > 0 && at < matches.length; at += 1) {
    const { start, end, memberStart, depth } = matches[at] as Match;
    matches[at] = { start: base + start, end: base + end, memberStart: base + memberStart, depth };
  }
}

/**
 * A depth-first search. Operands that start at `$` are evaluated beforehand, so each step and each nested filter
 * descends into the document, whose depth therefore bounds the recursion.
 */
class Selection {
  readonly absoluteMatches: Match[][] = [];
  readonly #text: Uint8Array;
  readonly #charge: Charge;
  /** It is set if `#text` may be only a part of the document. */
  readonly #document: (() => Uint8Array) | undefined;
  /** The ambiguous names that have turned out to be names of members. */
  confirmed: Set<AmbiguousName | PropertyName> | undefined;
  /** The last pattern that was taken from the document. */
  #compiled: { readonly pattern: Uint8Array; readonly regex: Regex } | undefined;

  constructor(text: Uint8Array, charge: Charge, document?: () => Uint8Array) {
    this.#document = document;
    this.#text = text;
    this.#charge = charge;
  }

  find(steps: readonly Step[], from: Match, wanted: number): Match[] {
    if (steps.length === 0) return [from];
    const search: Search = { steps, wanted, matches: [] };
    this.applyStep(search, 0, from.start, from.depth);
    return search.matches;
  }

  /** Applies the step at `position`, and all later ones, to the value at `start`. */
  applyStep(search: Search, position: number, start: number, depth: number): void {
    const type = typeAt(this.#text, start);
    const { selectors, isRecursive, property } = search.steps[position] as Step;
    if (property !== undefined) this.#refuseProperty(property, search.steps, position, start);
    if (type !== "array" && type !== "object") return;
    for (const selector of selectors) {
      this.#charge(SELECTOR_WORK);
      const { kind } = selector;
      const fits = type === "array" ? kind !== "name" : kind !== "index" && kind !== "slice";
      if (fits) this.#applySelector(search, position, selector, start, depth + 1);
      if (isDone(search)) return;
    }
    if (!isRecursive) return;
    for (const child = new Children(this.#text, start); child.next(); this.#skip(child)) {
      this.applyStep(search, position, child.start, depth + 1);
      if (isDone(search)) return;
    }
  }

  /** `depth` is that of the children. The last child that is selected is scanned only as far as later steps need. */
  #applySelector(search: Search, position: number, selector: Selector, start: number, depth: number): void {
    const { from, to, stride } = this.#rangeOf(selector, start);
    if (Math.max(from, 0) >= to) return;
    for (const child = new Children(this.#text, start); child.next(); this.#skip(child)) {
      const { index } = child;
      if (index >= from && (index - from) % stride === 0 && this.#accepts(selector, child, depth)) {
        this.#charge(MATCH_WORK + (child.start - child.memberStart) * SCAN_WORK);
        if (position + 1 < search.steps.length) this.applyStep(search, position + 1, child.start, depth);
        else search.matches.push(this.#matchOf(child, depth));
        if (selector.kind === "name" || index + stride >= to || isDone(search)) return;
      }
    }
    if (selector.kind === "name" && selector.ambiguity !== undefined)
      this.#refuseExpression(selector.key, selector.ambiguity, start);
  }

  /** Throws if the object at `start` has an operand for the name's operator, and no object has the name itself. */
  #refuseExpression(key: Uint8Array, name: AmbiguousName, start: number): void {
    if (this.confirmed?.has(name) === true) return;
    for (const child = new Children(this.#text, start); child.next(); this.#skip(child)) {
      const offset = operatorAfter(this.#text, child, key, name);
      if (offset === undefined) continue;
      if (!this.#hasMembersAnywhere([key])) {
        const problem = `the operator '${name.operators.get(offset)}' is not supported here; if it is part of a name, quote the name, as in ['a-1']`;
        throw errorAt("path", name.at + offset, problem);
      }
      (this.confirmed ??= new Set()).add(name);
      return;
    }
  }

  /** Throws if the value at `start` has the property, and no object under the preceding name has such a member. */
  #refuseProperty(property: PropertyName, steps: readonly Step[], position: number, start: number): void {
    if (this.confirmed?.has(property) === true) return;
    const { at, index } = property;
    const type = typeAt(this.#text, start);
    const hasProperty =
      index === undefined ? type === "array" || type === "string" : type === "array" && index < this.#lengthOf(start);
    if (!hasProperty) return;
    const keys = [steps[position - 1], steps[position]]
      .map(onlySelectorOf)
      .flatMap((selector) => (selector?.kind === "name" ? [selector.key] : []));
    if (!this.#hasMembersAnywhere(keys)) throw errorAt("path", at, index === undefined ? NO_LENGTH : NO_DOTTED_INDEX);
    (this.confirmed ??= new Set()).add(property);
  }

  /** Whether the document has these members, each directly within the previous one. */
  #hasMembersAnywhere(keys: readonly Uint8Array[]): boolean {
    const steps = keys.map((key, at): Step => ({ selectors: [{ kind: "name", key }], isRecursive: at === 0 }));
    const text = this.#document?.() ?? this.#text;
    return new Selection(text, this.#charge).find(steps, rootOf(text), 1).length > 0;
  }

  #rangeOf(selector: Selector, start: number): typeof ALL_CHILDREN {
    if (selector.kind === "index") {
      const from = selector.index < 0 ? selector.index + this.#lengthOf(start) : selector.index;
      return { from, to: from + 1, stride: 1 };
    }
    if (selector.kind !== "slice") return ALL_CHILDREN;
    const { from, to, stride } = selector;
    const length = from < 0 || to < 0 ? this.#lengthOf(start) : 0;
    return { from: from < 0 ? Math.max(from + length, 0) : from, to: to < 0 ? to + length : to, stride };
  }

  #lengthOf(start: number): number {
    let length = 0;
    for (const child = new Children(this.#text, start); child.next(); this.#skip(child)) length += 1;
    return length;
  }

  /** Finds the end of the child, and charges for that. */
  #skip(child: Children): void {
    this.#charge(CHILD_WORK + (child.end - child.memberStart) * SCAN_WORK);
  }

  #matchOf(child: Children, depth: number): Match {
    this.#skip(child);
    return { start: child.start, end: child.end, memberStart: child.memberStart, depth };
  }

  #accepts(selector: Selector, child: Children, depth: number): boolean {
    if (selector.kind === "filter") return this.#holds(selector.condition, this.#matchOf(child, depth));
    return selector.kind !== "name" || child.hasKey(selector.key);
  }

  #holds(condition: Condition, current: Match): boolean {
    this.#charge(CONDITION_WORK);
    switch (condition.kind) {
      case "and":
        return condition.conditions.every((part) => this.#holds(part, current));
      case "or":
        return condition.conditions.some((part) => this.#holds(part, current));
      case "not":
        return !this.#holds(condition.condition, current);
      case "exists":
        return this.#matchesOf(condition.operand, current, 1).length > 0;
      case "compare": {
        const { left, comparison, right } = condition;
        return compare(this.#valueOf(left, current), comparison, this.#valueOf(right, current), this.#charge);
      }
      case "match": {
        const subject = stringOf(this.#valueOf(condition.subject, current), this.#charge);
        return subject !== undefined && this.#regexOf(condition.pattern, current)?.test(subject, this.#charge) === true;
      }
    }
  }

  #matchesOf(operand: PathOperand, current: Match, wanted: number): readonly Match[] {
    if (operand.kind === "relative") return this.find(operand.steps, current, wanted);
    return this.absoluteMatches[operand.index] as Match[];
  }

  #valueOf(operand: Operand, current: Match): Value {
    if (operand.kind === "literal") return operand.text;
    const matches = this.#matchesOf(operand, current, OPERAND_MATCHES);
    if (matches.length > 1 && operand.errorOffset !== undefined)
      throw errorAt("path", operand.errorOffset, SEVERAL_VALUES);
    const only = matches.length === 1 ? matches[0] : undefined;
    return only && this.#text.subarray(only.start, only.end);
  }

  #regexOf(source: Regex | Operand, current: Match): Regex | undefined {
    if (source instanceof Regex) return source;
    const pattern = stringOf(this.#valueOf(source, current), this.#charge);
    if (pattern === undefined) return undefined;
    if (this.#compiled === undefined || !bytesEqual(this.#compiled.pattern, pattern))
      this.#compiled = { pattern, regex: new Regex(pattern, this.#charge) };
    return this.#compiled.regex;
  }
}

export const rootOf = (text: { readonly length: number }): Match => ({
  start: 0,
  end: text.length,
  memberStart: 0,
  depth: 0,
});
const ALL_CHILDREN = { from: 0, to: Number.MAX_SAFE_INTEGER, stride: 1 };
export const isDone = ({ matches, wanted }: Search): boolean => matches.length >= wanted;
