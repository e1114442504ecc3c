/** Blobs on the real store. The handlers of some string commands are replaced by ones that use blobs. */

import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { EMPTY_BYTES, groupId, latin1, latin1Bytes, PAGING, type Paging, SeededRandom } from "../../../base/index.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { array, bulk, commandByName, type Handler, integer } from "../../commands/index.ts";
import { orAbort } from "../../commands/machinery/runtime/abort.ts";
import { BLOB_BYTES_MAX, openBlob, putBlob, readBlob } from "../../commands/machinery/runtime/blob.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { Entries, Replica } from "../testing/replica.ts";

const SMALL: Paging = { rowBytesMax: 48, editedRowBytesMax: 24, stringPageBytes: 16, stepElements: 1_024 };
/** This key is in the hash slot that `Entries` gives to all commands. */
const KEY = "k10884";

/** Each returns the old blob, and the work that is left. */
const HANDLERS: Record<string, Handler> = {
  getset(context, slot, [key = EMPTY_BYTES, bytes = EMPTY_BYTES]) {
    const row = orAbort(context.get(slot, key));
    const old = row === null ? EMPTY_BYTES : readBlob(context, slot, key, row);
    putBlob(context, slot, key, RowKind.json, row, bytes, row?.expiresAtMs ?? 0, old);
    return array([bulk(old), integer(context.workLeft)]);
  },
  setrange(context, slot, [key = EMPTY_BYTES, offset = EMPTY_BYTES, bytes = EMPTY_BYTES]) {
    const blob = openBlob(context, slot, key, RowKind.json, orAbort(context.get(slot, key)));
    const old = blob.read(0, blob.length);
    expect(old.map((_, at) => orAbort(blob.peekByte(at)))).toEqual(old);
    const start = Number(latin1(offset));
    blob.grow(start);
    const reused = new Uint8Array(1);
    for (const [at, byte] of bytes.entries()) blob.write(start + at, reused.fill(byte));
    reused.fill(0xdd);
    blob.save();
    return array([bulk(old), integer(context.workLeft)]);
  },
};

beforeEach(() => {
  for (const [name, run] of Object.entries(HANDLERS))
    vi.spyOn(commandByName(latin1Bytes(name)) as { run: Handler }, "run").mockImplementation(run);
});
afterEach(() => void vi.restoreAllMocks());

class Shard extends Replica {
  readonly #log = new Entries().raise();

  constructor(cacheBytes: number, paging = SMALL) {
    super(cacheBytes, { paging }, 65_536, {
      lua: testLua,
      shardOf: () => groupId(1),
      onEffect: () => undefined,
    });
  }

  run(line: string): string {
    const { index } = this.#log.add(line);
    this.apply(this.#log);
    return this.replies.get(`${index} 0`) as string;
  }

  get pages(): number {
    while (this.machine.hasUnlinkedPages) this.run("clear");
    this.flush();
    return this.rowsOf(RowClass.page);
  }
}

test.each([1, 2, 3])("random changes match a model, cost the same when cold, and leak no page (seed %i)", (seed) => {
  const random = new SeededRandom(seed);
  const [warm, cold] = [new Shard(1 << 30), new Shard(0)];
  let model = "";
  const expected: string[] = [];
  const change = (): string => {
    expected.push(`"${model}"`);
    const part = "abcde\0".charAt(random.below(6)).repeat(1 + random.below(random.below(2) * 40));
    const at = random.below(model.length + 20);
    const isWhole = random.below(2) === 0;
    model = model.padEnd(at, "\0").slice(0, at) + part + model.slice(at + part.length);
    if (isWhole) model = model.slice(0, Math.max(1, model.length - random.below(random.below(3) ? 4 : model.length)));
    const [name, args] = isWhole ? ["getset", model] : ["setrange", `${at} ${part}`];
    const command = random.below(4) === 0 ? `eval return(redis.call('${name}',KEYS[1],unpack(ARGV))) 1` : name;
    return `${command} ${KEY} ${args}`;
  };
  for (let step = 0; step < 150; step += 1) {
    const line = random.below(3) === 0 ? `exec ${change()} ; ${change()} ; ${change()}` : change();
    const reply = warm.run(line);
    expect(reply.match(/"[^"]*"/g), line).toEqual(expected.splice(0));
    cold.flush();
    expect(cold.run(line), line).toBe(reply);
  }
  for (const shard of [warm, cold]) {
    shard.run(`set ${KEY} x`);
    expect(shard.pages).toBe(0);
    shard.expectRepliesToStay();
  }
});

test("a small change of a whole blob writes one page", () => {
  const shard = new Shard(1 << 30);
  shard.run(`getset k ${"a".repeat(1_000)}`);
  const putPage = vi.spyOn(shard.keyspace, "putPage");
  shard.run(`getset k ${"a".repeat(500)}b${"a".repeat(499)}`);
  expect(putPage).toHaveBeenCalledTimes(1);
});

test("a blob that moves into pages keeps its TTL, and its zeros take no pages", () => {
  const shard = new Shard(1 << 30);
  shard.run("exec getset k a ; pexpire k 5000");
  shard.run("setrange k 10000 b");
  expect(shard.run("exec pttl k")).toBe("[5000]");
  expect(shard.pages).toBe(3);
});

test("a large inline blob with a TTL is found and deleted without loading its bytes", () => {
  const [replica, log] = [new Replica(0), new Entries().raise()];
  log.add(`json.set ${KEY} $ "${"x".repeat(100_000)}"`, `expire ${KEY} 1000`);
  replica.apply(log);
  replica.flush();
  const fetch = vi.spyOn(replica.keyspace, "fetch");
  expect(replica.read(`ttl ${KEY}`)).toBe("1000");
  log.add(`del ${KEY}`);
  replica.apply(log);
  expect(replica.read(`exists ${KEY}`)).toBe("0");
  const fetched = fetch.mock.calls.flatMap(([rows]) => rows);
  expect(new Set(fetched.map(({ metadataOnly }) => metadataOnly))).toEqual(new Set([true]));
});

// The head row has one bit for each 4,096 pages up to the last one, so this write makes it as long as it can be.
const WRITE_LAST_BYTE = `setrange ${KEY} ${BLOB_BYTES_MAX - 1} b`;

test("the longest blob is not mistaken for an inline one, so its pages are freed", () => {
  const shard = new Shard(0, PAGING);
  shard.run(WRITE_LAST_BYTE);
  expect(shard.pages).toBe(2);
  shard.run(`del ${KEY}`);
  expect(shard.pages).toBe(0);
});

test("a blob in pages whose head row would be mistaken for an inline one fails an assertion", () => {
  const shard = new Shard(0, { ...SMALL, stringPageBytes: 2 });
  expect(() => shard.run(WRITE_LAST_BYTE)).toThrow("the head row of a blob in pages is short");
});
