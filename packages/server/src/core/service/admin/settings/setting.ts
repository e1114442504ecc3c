import { utf8Bytes } from "../../../base/index.ts";
import { parseInt64 } from "../../../execution/commands/index.ts";

/** The reason why a value is rejected. It becomes the end of the error reply. */
export type Problem = string;

/** A setting of CONFIG GET and CONFIG SET. */
export interface Setting {
  /** The current name, followed by older aliases. CONFIG GET shows all of them. */
  readonly names: readonly string[];
  /** The name under which the cluster map stores the value. It is undefined if the value cannot change. */
  readonly storedName?: string | undefined;
  /** Returns the current value, or undefined if the setting is hidden. */
  get(): string | undefined;
  /**
   * Validates a value without changing anything. Returns the reason for rejecting it, or a function that applies it.
   */
  accept(text: string): Problem | (() => void);
}

/** Validates an integer and its range. Returns Redis' error text, or undefined if the value is valid. */
export function integerProblem(text: string, least: bigint, most: bigint): Problem | undefined {
  const value = parseInt64(utf8Bytes(text));
  if (value === undefined) return "argument couldn't be parsed into an integer";
  return value < least || value > most ? `argument must be between ${least} and ${most} inclusive` : undefined;
}
