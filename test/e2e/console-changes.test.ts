/** The console's changes on a real node, while another client writes. The browser's part is in test/long. */

import { RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { utf8, utf8Bytes } from "../../packages/console/src/model/bytes.ts";
import { applyChange, type Change, Conflict } from "../../packages/console/src/model/changes.ts";
import { COLLECTIONS, type Element } from "../../packages/console/src/model/collections.ts";
import type { Caller, Command } from "../../packages/console/src/model/commands.ts";
import { checkOf, readDocument } from "../../packages/console/src/model/json-tree.ts";
import { describeKey, removalOfKey, stringPages, ttlForm } from "../../packages/console/src/model/keys.ts";
import { clusterForFile } from "../harness/file-cluster.ts";

const cluster = clusterForFile({ nodes: 1, shards: 1 });
const KEY = utf8Bytes("k");

async function connect(): Promise<Caller> {
  const connection = await RespConnection.open({ host: "127.0.0.1", port: cluster().firstNode.respPort });
  onTestFinished(() => connection.destroy());
  return {
    async call(command) {
      const reply = await connection.call(command);
      if (reply instanceof RespError) throw new Error(reply.message);
      return reply;
    },
  };
}

async function setUp(lines: string) {
  const other = await connect();
  const run = async (text: string) => {
    let reply: unknown;
    for (const line of text.split("; ")) reply = await other.call(line.split(" "));
    return reply instanceof Uint8Array ? utf8(reply) : reply;
  };
  await run(lines);
  const facts = await describeKey(other, KEY);
  const [search] = Object.values(COLLECTIONS.get(facts.type)?.searches ?? {});
  const rows = (await search?.(KEY, new Uint8Array(0))(other))?.rows ?? [];
  const shown = rows.flatMap(({ remove }) => remove.checks ?? []);
  if (facts.type === "string") shown.push((await stringPages(KEY, "")(other)).rows[0]!.check);
  if (facts.type === "ReJSON-RL") shown.push(checkOf(KEY, (await readDocument(other, KEY))!));
  return { run, facts, shown, first: rows[0] as Element };
}

/** `write` runs after each of the first `times` checks and before their writes, which is the worst time. */
async function apply(change: Change, write = async (): Promise<unknown> => 0, times = 0, mayRunScripts = false) {
  const caller = await connect();
  let left = times;
  let interference: Promise<unknown> | undefined;
  const call = async (command: Command) => {
    const reply = await caller.call(command);
    if (command[0] === "MULTI" && left-- > 0) interference = write();
    await interference;
    return reply;
  };
  return applyChange({ call }, KEY, change, mayRunScripts);
}

async function conflictOf(done: Promise<void>): Promise<Conflict> {
  const error: unknown = await done.catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Conflict);
  return error as Conflict;
}

const typed = (...texts: string[]): Uint8Array[] => texts.map(utf8Bytes);

/** How a key is created, a change of its first element, and a write that leaves that element alone. */
const COLLECTION_CASES = [
  ["HSETEX k EX 900 FIELDS 1 a 1", "HSETEX k KEEPTTL FIELDS 1 a 2", "HINCRBY k other 1"],
  ["HSETEX k EX 900 FIELDS 1 a 1", "HPERSIST k FIELDS 1 a", "HINCRBY k other 1"],
  ["RPUSH k a", "LSET k 0 b", "RPUSH k other"],
  ["SADD k a", "SADD k b; SREM k a", "SADD k other; SREM k other"],
  ["ZADD k 0.1 a", "ZADD k 2 a", "ZINCRBY k 5 other"],
  ["XADD k 1-1 f v", "DEL k; XADD k 1-1 f w", "XADD k * f v"],
];

test.each([
  ...COLLECTION_CASES,
  ["SET k a", "SET k b"],
  ["SET k a EX 900", "EXPIRE k 9000"],
  ["SET k a", "DEL k; RPUSH k a"],
  ["HSET k a 1", "HSET k b 1"],
  ["JSON.SET k $ [1]", "JSON.SET k $[0] 2"],
  ["BF.ADD k a", "BF.ADD k b"],
])("after %j and %j, the key is deleted or gets a TTL only if the user insists", async (create, change) => {
  const { run, facts, shown } = await setUp(create);
  const removal = removalOfKey(KEY, facts, shown);
  await apply({ ...removal, writes: [] });
  await run(change);
  const before = await run("PEXPIRETIME k");
  await conflictOf(apply(ttlForm(KEY, facts, shown).change(typed("5"))));
  const conflict = await conflictOf(apply(removal));
  expect(await run("PEXPIRETIME k")).toBe(before);
  await apply(conflict.resolve(removal));
  expect(await run("EXISTS k")).toBe(0);
});

test.each(COLLECTION_CASES)("after %j, an element that %j changes at the last moment stays", async (create, change) => {
  const { run, first } = await setUp(create);
  await conflictOf(apply(first.remove, () => run(change), 1, true));
  expect((await setUp("PING")).facts.length).toBe(1);
});

test.each(COLLECTION_CASES)("after %j, a script deletes an element of a busy key (%#)", async (create, _, noise) => {
  const { run, first } = await setUp(create);
  await apply(first.remove, () => run(noise), Number.POSITIVE_INFINITY, true);
  await conflictOf(apply(first.remove));
});

test("without scripts, a field of a busy hash is saved by a later attempt, and no conflict is claimed", async () => {
  const { run, first } = await setUp("HSET k a 1");
  const change = first.edit!().change(typed("mine", ""));
  const noise = () => run("HINCRBY k other 1");
  await expect(apply(change, noise, Number.POSITIVE_INFINITY)).rejects.toThrow("other parts of this key were written");
  await apply(change, noise, 3);
  expect(await run("HGET k a")).toBe("mine");
});

test("a conflict shows the other value, and only that value can then be overwritten", async () => {
  const { run, first } = await setUp("HSET k a 1");
  const change = first.edit!().change(typed("mine", ""));
  await run("HSET k a theirs");
  const conflict = await conflictOf(apply(change));
  expect(conflict.differences).toEqual([{ label: "The field a", now: utf8Bytes("theirs") }]);
  await run("HSET k a later");
  const second = await conflictOf(apply(conflict.resolve(change)));
  await apply(second.resolve(change));
  expect(await run("HGET k a")).toBe("mine");
  await run("DEL k");
  const gone = await conflictOf(apply(change));
  await conflictOf(apply(gone.resolve(change)));
});

test("a TTL runs on, and is not extended by a form that is saved unchanged", async () => {
  const { run, facts, shown, first } = await setUp("HSETEX k EX 900 FIELDS 1 a 1; EXPIRE k 900");
  const before = [await run("PEXPIRETIME k"), await run("HPEXPIRETIME k FIELDS 1 a")];
  const clock = vi.spyOn(Date, "now").mockReturnValue(Date.now() + 300_000);
  const forms = [ttlForm(KEY, facts, shown), first.edit!()];
  clock.mockRestore();
  for (const form of forms) {
    expect(Number(form.fields.at(-1)?.value)).toBeLessThanOrEqual(600);
    await apply(form.change(form.fields.map(({ value }) => (typeof value === "string" ? utf8Bytes(value) : value))));
  }
  expect([await run("PEXPIRETIME k"), await run("HPEXPIRETIME k FIELDS 1 a")]).toEqual(before);
});

test("a failed write is reported, and nothing is written if MULTI is refused", async () => {
  const { run, first } = await setUp("ZADD k 1 a");
  await expect(apply(first.edit!().change(typed("x")))).rejects.toThrow("float");
  await run("ACL SETUSER default -multi");
  await expect(apply(first.remove)).rejects.toThrow("NOPERM");
  expect(await run("ZCARD k")).toBe(1);
});

test("a new TTL of a field does not replace one that another client has set", async () => {
  const { run, first } = await setUp("HSET k a 1");
  await run("HEXPIRE k 900 FIELDS 1 a");
  const conflict = await conflictOf(apply(first.edit!().change(typed("1", "5"))));
  expect(conflict.differences).toEqual([{ label: "The TTL of a", now: expect.stringMatching(/^until /) }]);
});
