/** Carries an error from a worker thread to the program that has started it. */
import { type ErrorCode, errorCatalogue, SherdError } from "../core/base/index.ts";

/** The error that stopped a node or a proxy, as plain data, because an error's class is lost between threads. */
export interface Failure {
  /** The code of a `SherdError`. Undefined for any other error, which indicates a bug. */
  readonly code: string | undefined;
  /** The message. For a `SherdError`, it is only the detail, without code and advice. */
  readonly text: string;
  /** The advice of a `SherdError`. */
  readonly advice?: string;
  readonly stack: string | undefined;
}

export function failureOf(error: unknown): Failure {
  if (error instanceof SherdError)
    return { code: error.code, text: error.detail, advice: error.advice, stack: error.stack };
  if (error instanceof Error) return { code: undefined, text: error.message, stack: error.stack };
  return { code: undefined, text: String(error), stack: undefined };
}

export function errorOf({ code, text, advice, stack }: Failure): Error {
  if (code !== undefined && code in errorCatalogue) return new SherdError(code as ErrorCode, text, { advice });
  const error = new Error(text);
  if (stack !== undefined) error.stack = stack;
  return error;
}
