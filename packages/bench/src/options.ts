/** Parses an integer option that must be at least `least`. */
export function wholeNumber(name: string, given: string | undefined, least: number): number {
  const number = Number(given);
  if (!Number.isSafeInteger(number) || number < least)
    throw new RangeError(`--${name} must be an integer of at least ${least}`);
  return number;
}
