import type { Regex } from "../regex/regex.ts";
import type { AmbiguousName, PropertyName } from "./ambiguous-name.ts";

/** Chooses children of one value. A `key` is a canonical JSON string, with its quotes. */
export type Selector =
  | { readonly kind: "name"; readonly key: Uint8Array; readonly ambiguity?: AmbiguousName | undefined }
  | { readonly kind: "wildcard" }
  | { readonly kind: "index"; readonly index: number }
  | { readonly kind: "slice"; readonly from: number; readonly to: number; readonly stride: number }
  | { readonly kind: "filter"; readonly condition: Condition };

export interface Step {
  readonly selectors: readonly Selector[];
  /** The step follows `..`, so it also applies to all descendants. */
  readonly isRecursive: boolean;
  /** It is set if the step is one name, which may be meant as a property. */
  readonly property?: PropertyName | undefined;
}

type OperandSteps =
  | { readonly kind: "relative"; readonly steps: readonly Step[] }
  /** `index` is a position in `JsonPath.absoluteOperands`. */
  | { readonly kind: "absolute"; readonly index: number };

export type PathOperand = OperandSteps & {
  /** The offset for the error if a compared operand has several matches. Without it, the operand then has no value. */
  readonly errorOffset: number | undefined;
};

export type Operand = PathOperand | { readonly kind: "literal"; readonly text: Uint8Array };

export const COMPARISONS = ["==", "!=", "<=", ">=", "<", ">"] as const;
export type Comparison = (typeof COMPARISONS)[number];

export type Condition =
  | { readonly kind: "and" | "or"; readonly conditions: readonly Condition[] }
  | { readonly kind: "not"; readonly condition: Condition }
  | { readonly kind: "exists"; readonly operand: PathOperand }
  | { readonly kind: "compare"; readonly comparison: Comparison; readonly left: Operand; readonly right: Operand }
  | { readonly kind: "match"; readonly subject: Operand; readonly pattern: Regex | Operand };

export const onlySelectorOf = (step: Step | undefined): Selector | undefined =>
  step?.isRecursive === false && step.selectors.length === 1 ? step.selectors[0] : undefined;

function isStaticStep(step: Step | undefined): boolean {
  const kind = onlySelectorOf(step)?.kind;
  return kind === "name" || kind === "index";
}

/** A parsed path of either dialect. */
export class JsonPath {
  /** The path does not start at `$`. It selects the same values, but commands reply with only one. */
  readonly isLegacy: boolean;
  readonly steps: readonly Step[];
  /** The operands of filters that start at `$`. Each refers only to those before it. */
  readonly absoluteOperands: readonly (readonly Step[])[];

  constructor(isLegacy: boolean, steps: readonly Step[], absoluteOperands: readonly (readonly Step[])[]) {
    this.isLegacy = isLegacy;
    this.steps = steps;
    this.absoluteOperands = absoluteOperands;
  }

  get isRoot(): boolean {
    return this.steps.length === 0;
  }

  /** Whether each step is one name or one index, so that the path has at most one match. */
  get isStatic(): boolean {
    return this.steps.every(isStaticStep);
  }

  /** If the last step is one name and does not follow `..`: that name as a canonical JSON string, with its quotes. */
  get lastKey(): Uint8Array | undefined {
    const last = onlySelectorOf(this.steps.at(-1));
    return last?.kind === "name" ? last.key : undefined;
  }

  /** The path without its last step, if that is one name or one index. */
  get parent(): JsonPath | undefined {
    if (!isStaticStep(this.steps.at(-1))) return undefined;
    return new JsonPath(this.isLegacy, this.steps.slice(0, -1), this.absoluteOperands);
  }
}
