/** The value of an option that is a number. */
export function wholeNumber(name: string, given: string | undefined, least: number): number {
  const number = Number(given);
  if (!Number.isSafeInteger(number) || number < least)
    throw new RangeError(`--${name} takes a whole number from ${least} on`);
  return number;
}
