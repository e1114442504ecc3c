import { RespError, type RespValue } from "@sherd/client";
import { latin1, SherdError } from "../../../core/base/index.ts";

/* Accessors for RESP2 replies. */

export type Word = string | Uint8Array;
export type Command = readonly Word[];

export const bytesOf = (word: Word): Uint8Array => (typeof word === "string" ? Buffer.from(word) : word);

export const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);

/** V8 keeps arrays of up to this size in its heap, and asking for their `buffer` makes it allocate one. */
const HEAP_BYTES_MAX = 64;

/** Each byte becomes one character, so that different bytes give different texts. */
export function textOf(value: RespValue | undefined): string {
  if (value instanceof Uint8Array)
    return value.length <= HEAP_BYTES_MAX ? latin1(value) : bufferOf(value).toString("latin1");
  return typeof value === "string" || typeof value === "number" || typeof value === "bigint" ? `${value}` : "";
}

/** Any other reply counts as an empty list. Use `requireList` wherever that would pass for "there is nothing". */
export const listOf = (value: RespValue | undefined): readonly RespValue[] => (Array.isArray(value) ? value : []);

export const unexpectedReply = (expected: string): SherdError =>
  new SherdError("SHERD_OPERATION_FAILED", `A server has sent another reply where ${expected} was expected.`, {
    advice: "The server, or a proxy before it, is not compatible with Redis.",
  });

export function requireList(value: RespValue | undefined): readonly RespValue[] {
  if (Array.isArray(value)) return value;
  throw unexpectedReply("a list");
}

/** Accepts an integer, or its digits as a text. */
export function requireInteger(value: RespValue | undefined): number {
  if (/^-?\d+$/.test(textOf(value))) return Number(textOf(value));
  throw unexpectedReply("an integer");
}

export const bulksOf = (value: RespValue | undefined): readonly Uint8Array[] =>
  requireList(value) as readonly Uint8Array[];

export type Fields = ReadonlyMap<string, RespValue>;

/** Reads a flat list of names and values, such as the reply to HELLO or XINFO. */
export function fieldsOf(value: RespValue | undefined): Fields {
  const items = listOf(value);
  const fields = new Map<string, RespValue>();
  for (let at = 0; at + 1 < items.length; at += 2) fields.set(textOf(items[at]), items[at + 1] as RespValue);
  return fields;
}

export const firstError = (replies: readonly (RespValue | undefined)[]): RespError | undefined =>
  replies.find((reply) => reply instanceof RespError);

export const isUnknownCommand = (reply: RespValue | undefined): boolean =>
  reply instanceof RespError && /unknown command/i.test(reply.message);

/** sherd refuses a command whose reply, or whose work, is over a limit. A smaller request can succeed. */
export const isTooLarge = ({ message }: RespError): boolean => /exceed|too large|TOO_LARGE|TOO_COSTLY/.test(message);

/** The key has another type by now, or the key or one of its consumer groups was deleted. */
export const showsChange = ({ kind, message }: RespError): boolean =>
  kind === "WRONGTYPE" || kind === "NOGROUP" || /no such key|not found$|wrong Redis type/i.test(message);

/** Converts the reply to TIME, which has seconds and microseconds. */
export function clockMs(reply: RespValue | undefined): number {
  const [seconds, microseconds] = requireList(reply);
  return requireInteger(seconds) * 1000 + Math.floor(requireInteger(microseconds) / 1000);
}

/**
 * Sends a command that the server may lack. Proxies and hosted servers say so in their own words, so only its repetition
 * tells such a refusal from a passing failure, which must not make the transfer skip anything.
 */
export async function confirmingRefusal(send: () => Promise<RespValue>): Promise<RespValue> {
  const reply = await send();
  const isUnclear = reply instanceof RespError && reply.kind === "ERR" && !isUnknownCommand(reply);
  return isUnclear && !isClusterDisabled(reply) ? send() : reply;
}

export const isClusterDisabled = (reply: RespValue): boolean =>
  reply instanceof RespError && reply.message.includes("cluster support disabled");

/** With `respPortMode: single`, sherd's RESP port answers CLUSTER SLOTS only on a connection that has sent this. */
export const SHERD_HELLO: Command = ["HELLO", "2", "WITHPORTS"];
