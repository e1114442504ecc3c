import { expect } from "vitest";
import { PAGING, type Paging } from "../../../base/index.ts";
import { ABORTED } from "../index.ts";
import type { Command } from "./random-commands.ts";
import { inRedisWords, type RedisOracle } from "./redis.ts";
import { Rows, shown } from "./rows.ts";
import { onWire, shownInOrder, UNORDERED, type WireAsker, type WireReply } from "./wire.ts";

export function ours(rows: Rows, [name, ...args]: Command): string {
  const reply = rows.run(name as string, ...args);
  if (reply === ABORTED) throw new Error("all rows are in memory");
  return inRedisWords(shown(reply));
}

export function inAnyOrder([name]: Command, answer: string): string {
  const size = UNORDERED[name as string];
  if (size === undefined || !answer.startsWith("[")) return answer;
  const parts = answer.replace(/[[\]]/g, "").split(" ");
  // The cursor comes before the items.
  const items = name?.endsWith("scan") ? parts.splice(0, 1) : [];
  for (let at = 0; at < parts.length; at += size) items.push(parts.slice(at, at + size).join(" "));
  return items.sort().join(" ");
}

/**
 * Patterns for what cannot be compared: times, because the clocks differ, and counts of radix tree nodes, which sherd
 * does not have.
 */
const LEFT_OPEN: Readonly<Record<string, readonly (readonly [RegExp, string])[]>> = {
  xpending: [
    [/(["$]c\d"?) :?\d{7,} /g, "$1 long "],
    [/(["$]c\d"?) :?\d{1,6} /g, "$1 short "],
  ],
  // The idle times of CLAIM are compared in millions of milliseconds.
  xreadgroup: [[/(\] :?\d*?)\d{1,6}(?= :?\d+\])/g, "$1M"]],
  xinfo: [
    [/\b1\d{12}\b/g, "then"],
    [/(["$](?:idle|inactive|radix-tree-keys|radix-tree-nodes)"?) :?\d+/g, "$1 some"],
    // Valkey 9 is wrong about the lag of a trimmed stream. `families/streams/lag.slow.test.ts` compares it after every
    // command.
    [/(["$]lag"?) (?::?-?\d+|\(nil\)|_)/g, "$1 some"],
  ],
};

/** Matches scores that Redis formats differently although they are equal: -0, exponents, and 17 significant digits. */
const OTHER_NOTATION = /(?<=["$,])-?(?:0|[\d.]+e[-+]\d+|[\d.]{17,})(?=["\] ]|$)/g;

/** Removes from a formatted reply the parts that are allowed to differ. */
function masked([name = ""]: Command, answer: string): string {
  if (/^b?z/.test(name)) return answer.replace(OTHER_NOTATION, (score) => String(Number(score)));
  return (LEFT_OPEN[name] ?? []).reduce((text, [what, word]) => text.replace(what, word), answer);
}

const comparable = (command: Command, answer: string): string => inAnyOrder(command, masked(command, answer));

/**
 * Pipelines the commands, but not past XREAD BLOCK: Valkey 9.1 sometimes never runs what it has received while a client
 * was blocked.
 */
async function askAll<T>(commands: readonly Command[], ask: (command: Command) => Promise<T>): Promise<T[]> {
  const answers: Promise<T>[] = [];
  for (const command of commands) {
    const answer = ask(command);
    answers.push(answer);
    if (command.includes("block")) await answer;
  }
  return Promise.all(answers);
}

/**
 * Sends the same commands to Redis and sherd and compares every reply and error text. Also checks that no page has
 * leaked.
 */
export async function compareValues(
  redis: RedisOracle,
  commands: readonly Command[],
  paging: Paging = PAGING,
): Promise<void> {
  const rows = new Rows();
  rows.pages.paging = paging;
  rows.nowMs = Date.now();
  await redis.asker.ask(["flushall"]);
  const answers = await askAll(commands, (command) => redis.asker.ask(command));
  for (const [i, command] of commands.entries()) {
    const answer = comparable(command, ours(rows, command));
    expect(answer, `${i}: ${JSON.stringify(command)}`).toBe(comparable(command, answers[i] as string));
  }
  for (const key of rows.rows.keys()) rows.ask(`del ${key}`);
  expect(rows.pages.pages.size, "pages without a value").toBe(0);
}

/** Works like `compareValues` in RESP3, where maps, sets, pairs, doubles and nulls have their own types. */
export async function compareOnWire(redis: WireAsker, commands: readonly Command[]): Promise<void> {
  const rows = new Rows();
  rows.nowMs = Date.now();
  await redis.ask(["flushall"]);
  const answers = await askAll(commands, (command) => redis.ask(command));
  for (const [i, command] of commands.entries()) {
    const [name, ...args] = command;
    const reply = rows.run(name as string, ...args);
    if (reply === ABORTED) throw new Error("all rows are in memory");
    const theirs = masked(command, shownInOrder(command, answers[i] as WireReply));
    const answer = masked(command, inRedisWords(shownInOrder(command, onWire(reply))));
    expect(answer, `${i}: ${JSON.stringify(command)}`).toBe(theirs);
  }
}
