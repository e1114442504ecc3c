/** A number is freed and used again between two versions of a value. */
import { expect, test } from "vitest";
import { slot } from "../../../core/base/index.ts";
import { Rows } from "../../../core/execution/commands/testing/rows.ts";
import {
  COUNTER_MAX,
  changeHead,
  type HeadChange,
  nextPage,
  nextStreamNumber,
} from "../../../core/execution/state-machine/testing/old-values.ts";
import { textOf } from "../../data/index.ts";
import { TrackedRows } from "./testing/tracked-rows.ts";
import { times } from "./testing/workloads.ts";

type Step = string | HeadChange;

const WRAP = nextPage(COUNTER_MAX);
const long = (end: string): string => end.padStart(1_100, "v");

/** Returns the names of the commands of the second round. */
async function follow(first: Step[], second: Step[], read: string): Promise<string[]> {
  const [source, target] = [new TrackedRows("k"), new Rows()];
  let commands: string[][] = [];
  for (const steps of [first, second]) {
    for (const step of steps) {
      if (typeof step === "string") source.ask(step);
      else changeHead(source, slot(0), "k", step);
    }
    commands = (await source.changes()).map((command) => command.map(textOf));
    for (const [name = "", ...args] of commands) target.run(name, ...args);
  }
  expect(target.ask(read)).toBe(source.ask(read));
  return commands.map(([name = ""]) => name);
}

const HASH = times(2_000, (n) => `hset k ${n} ${"v".repeat(200)}`);
const LIST = times(2_500, () => `rpush k ${"v".repeat(900)}`);

test.each([
  ["hset", HASH, "hget"],
  ["lset", LIST, "lindex"],
])("%s is sent although a deep leaf has its old bytes", async (set, fill, get) => {
  const put = (end: string): string => `${set} k 700 ${long(end)}`;
  expect(await follow([...fill, WRAP, put("a")], [put("b"), WRAP, put("c")], `${get} k 700`)).toEqual([set]);
});

test("a deep leaf is found although its number is above the counter", async () => {
  const first = [`hset k a ${long("a")}`, nextPage(2 ** 31), ...HASH, WRAP, `hset k a ${long("b")}`];
  expect(await follow(first, [`hset k 700 ${"w".repeat(200)}`], "hget k 700")).toEqual(["hset"]);
});

test("an overflow page may look like an inner page", async () => {
  const put = (end: string): string => `lset k 700 \x02\0${long(end)}`;
  expect(await follow([...LIST, WRAP, put("a")], [put("b"), WRAP, put("c")], "lindex k 700")).toEqual(["lset"]);
});

const STREAM = [`xadd k 1 f ${long("a")}`, "xgroup create k g 0", "xreadgroup group g c streams k >"];

test("a consumer takes over the number and the pending entry of another", () =>
  follow(
    STREAM,
    ["xgroup delconsumer k g c", nextStreamNumber(2), "xclaim k g d 0 1 force retrycount 1"],
    "xpending k g",
  ));

test("a group takes over the number and the records of another", () =>
  follow(
    STREAM,
    ["xgroup destroy k g", nextStreamNumber(1), "xgroup create k h 0", "xreadgroup group h c streams k >"],
    "xpending k h",
  ));
