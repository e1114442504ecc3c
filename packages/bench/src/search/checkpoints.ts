/** Small checkpoints with the keys, the index and the query of LangGraph's saver for Python. */

import { type RespConnection, RespError, type RespValue } from "@sherd/client";

export const CHECKPOINTS_PER_THREAD = 10;
/** This many threads are written in turn, so that the checkpoints of one are not neighbors. */
const CONCURRENT_THREADS = 1_000;
export const CHECKPOINTS_PER_WAVE: number = CHECKPOINTS_PER_THREAD * CONCURRENT_THREADS;

const TAGS = ["thread_id", "checkpoint_ns", "checkpoint_id", "parent_checkpoint_id", "source", "has_writes"];
const NUMBERS = ["checkpoint_ts", "step"];

export const createIndex = (name: string): string[] => [
  ...`FT.CREATE ${name} ON JSON PREFIX 1 checkpoint: SCHEMA`.split(" "),
  ...TAGS.flatMap((field) => [`$.${field}`, "AS", field, "TAG"]),
  ...NUMBERS.flatMap((field) => [`$.${field}`, "AS", field, "NUMERIC"]),
];

function scrambled(number: number): string {
  const first = Math.imul(number ^ 0x5bd1_e995, 0x9e37_79b1);
  return ((first ^ (first >>> 15)) >>> 0).toString(16).padStart(8, "0");
}

const tailOf = (number: number): string => `${scrambled(number + 1)}${scrambled(number + 2).slice(4)}`;
const threadIdOf = (thread: number): string => `${scrambled(thread)}-7c1e-4b2a-9f3d-${tailOf(thread)}`;
/** Like a UUID of version 6, it begins with a time. */
const checkpointIdOf = (number: number): string =>
  `${number.toString(16).padStart(8, "0")}-61c4-6e0a-8001-${tailOf(number)}`;

/** Returns the command that writes the checkpoint with this number. */
export function writeOf(number: number, hasWrites = false): string[] {
  const step = Math.floor(number / CONCURRENT_THREADS) % CHECKPOINTS_PER_THREAD;
  const thread = threadIdOf(
    Math.floor(number / CHECKPOINTS_PER_WAVE) * CONCURRENT_THREADS + (number % CONCURRENT_THREADS),
  );
  const [id, parent] = [checkpointIdOf(number), step === 0 ? "__empty__" : checkpointIdOf(number - CONCURRENT_THREADS)];
  const ids = `"thread_id":"${thread}","checkpoint_ns":"__empty__","checkpoint_id":"${id}","parent_checkpoint_id":"${parent}"`;
  const state = `"checkpoint":{"v":4,"channel_values":{"count":${number}},"versions_seen":{"agent":${step}}}`;
  const rest = `"checkpoint_ts":${1_800_000_000_000 + number},"source":"loop","step":${step},"has_writes":${hasWrites}`;
  return ["JSON.SET", `checkpoint:${thread}:__empty__:${id}`, "$", `{${ids},${state},${rest}}`];
}

const threadTagOf = (thread: number): string => `@thread_id:{${threadIdOf(thread).replaceAll("-", "\\-")}}`;

/** Returns the search for all checkpoints of a thread. */
export const lookupOf = (index: string, thread: number): string[] => ["FT.SEARCH", index, threadTagOf(thread)];

/** Like `lookupOf`, with a second tag that all checkpoints have, and the latest first. */
export const historyOf = (index: string, thread: number): string[] => [
  "FT.SEARCH",
  index,
  `${threadTagOf(thread)} @checkpoint_ns:{__empty__}`,
  ..."SORTBY checkpoint_ts DESC LIMIT 0 10 DIALECT 2".split(" "),
];

export async function must(connection: RespConnection, command: readonly (string | Uint8Array)[]): Promise<RespValue> {
  const reply = await connection.call(command);
  if (reply instanceof RespError) throw new Error(`${command[0] as string} has failed: ${reply.message}`);
  return reply;
}

export async function expectTotal(connection: RespConnection, search: readonly string[], total: number): Promise<void> {
  const [found] = (await must(connection, search)) as RespValue[];
  if (found !== total) throw new Error(`${search[2]} has found ${found as number} checkpoints instead of ${total}`);
}
