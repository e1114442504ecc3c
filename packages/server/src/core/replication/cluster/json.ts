import { utf8 } from "../../base/index.ts";

/** Parses the payload of a meta group entry. Returns undefined if it is not valid JSON. */
export function fromJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(utf8(bytes));
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** Whether a parsed value is a non-negative integer. */
export const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;
