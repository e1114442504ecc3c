/** The runner's guarantees hold for handlers that break the rules. Each test replaces the handler of a real command. */

import { afterEach, describe, expect, test, vi } from "vitest";
import { EMPTY_BYTES, groupId, latin1Bytes, type Slot } from "../../../base/index.ts";
import { newRow, RowKind } from "../../../storage/store/index.ts";
import { openCollection } from "../../commands/families/collections/collection.ts";
import { InPlaceEditor } from "../../commands/families/collections/in-place-editor.ts";
import { LIST } from "../../commands/families/collections/types.ts";
import {
  array,
  bulk,
  type CommandContext,
  commandByName,
  err,
  type Handler,
  integer,
  OK,
} from "../../commands/index.ts";
import { ReplyError } from "../../commands/machinery/runtime/abort.ts";
import { testLua } from "../../scripting/testing/lua.ts";
import { PageGarbage } from "../pages/page-garbage.ts";
import { Entries, Replica, SLOT } from "../testing/replica.ts";

afterEach(() => void vi.restoreAllMocks());

function replaceHandler(name: string, run: Handler): void {
  vi.spyOn(commandByName(latin1Bytes(name)) as { run: Handler }, "run").mockImplementation(run);
}

/** A replica without a cache, so that a flush evicts all its rows and frees their blocks. */
class Shard extends Replica {
  readonly #log = new Entries().raise();

  constructor() {
    super(0, {}, 65_536, { lua: testLua, shardOf: () => groupId(1), onEffect: () => undefined });
  }

  write(...lines: string[]): string | undefined {
    this.#log.add(...lines);
    this.apply(this.#log);
    return [...this.replies.values()].at(-1);
  }
}

/** This key is in the hash slot that `Entries` gives to all commands. */
const KEY = "k10884";
const inScript = (name: string): string => `return(redis.call('${name}',KEYS[1])) 1 ${KEY}`;
const stringRow = ({ version }: CommandContext, text: string) => newRow(RowKind.string, 0, version, latin1Bytes(text));

function coldShard(): Shard {
  const shard = new Shard();
  shard.write(`set ${KEY} abc px 100000`);
  shard.flush();
  return shard;
}

describe.each([
  ["alone", `incr ${KEY}`, "3"],
  ["in a transaction", `exec incr ${KEY}`, "[3]"],
  ["in a script", `eval ${inScript("incr")}`, "3"],
  ["in a script in a transaction", `exec eval ${inScript("incr")}`, "[3]"],
])("a write that takes a cache miss for a missing key, %s,", (_, line, expected) => {
  const mistakes: Record<string, (context: CommandContext, slot: Slot, key: Uint8Array) => unknown> = {
    reply: () => undefined,
    fail() {
      throw new ReplyError(err("no such key"));
    },
    put: (context, slot, key) => context.put(slot, key, stringRow(context, "wrong")),
    delete: (context, slot, key) => context.delete(slot, key),
    change: (context, slot, key) => context.change([{ slot, key, row: null }]),
    putPage: ({ pages }, slot) => pages.putPage(slot, 1, 1, EMPTY_BYTES),
    unlink: ({ pages }, slot) => pages.unlink(slot, 1, [{ page: 1, mayHaveLinks: false, hasOverflowPages: false }]),
  };
  test.each(Object.entries(mistakes))("cannot %s", (_name, mistake) => {
    const shard = coldShard();
    const onMiss = vi.fn(mistake);
    const putPage = vi.spyOn(shard.keyspace, "putPage");
    replaceHandler("incr", (context, slot, [key = EMPTY_BYTES]) => {
      const row = context.get(slot, key);
      if (!row) onMiss(context, slot, key);
      return integer(row?.payload.length ?? 0);
    });
    expect([shard.write(line), shard.read(`get ${KEY}`)]).toEqual([expected, '"abc"']);
    expect(onMiss).toHaveBeenCalledOnce();
    expect(putPage).not.toHaveBeenCalled();
  });
});

test.each([
  [`strlen ${KEY}`, "3"],
  [`exec strlen ${KEY}`, "[3]"],
  [`eval_ro ${inScript("strlen")}`, "3"],
])("a read cannot reply after a cache miss: %s", (line, expected) => {
  replaceHandler("strlen", (context, slot, [key = EMPTY_BYTES]) =>
    integer(context.get(slot, key)?.payload.length ?? 0),
  );
  expect(coldShard().read(line)).toBe(expected);
});

test("a command that has a cache miss after a write does not run again", () => {
  replaceHandler("incr", (context, slot, [key = EMPTY_BYTES]) => {
    context.pages.putPage(slot, 1, 1, EMPTY_BYTES);
    context.get(slot, key);
    return OK;
  });
  expect(() => coldShard().write(`incr ${KEY}`)).toThrow("before its first write");
});

describe("a log operation", () => {
  /** Replaces the garbage collection step. The queue has one item, which is not in memory. */
  function withStep(step: (garbage: PageGarbage) => unknown): Shard {
    const shard = new Shard();
    shard.write(`rpush ${KEY}${` ${"x".repeat(60)}`.repeat(200)}`, `del ${KEY}`);
    shard.flush();
    vi.spyOn(PageGarbage.prototype, "runStep").mockImplementation(function (this: PageGarbage) {
      step(this);
      return true;
    });
    return shard;
  }

  test("cannot reply after a cache miss", () => {
    const counts: number[] = [];
    withStep((garbage) => counts.push(garbage.items().length)).write("clear");
    expect(counts).toEqual([0, 1]);
  });

  test("cannot write after a cache miss", () => {
    const shard = withStep((garbage) => garbage.items().length > 0 || garbage.emptyItem(0, 0));
    const putPage = vi.spyOn(shard.keyspace, "putPage");
    shard.write("clear");
    expect(putPage).not.toHaveBeenCalled();
  });

  test("does not run again if it has a cache miss after a write", () => {
    const shard = withStep((garbage) => {
      garbage.add({ slot: SLOT, valueId: 1, pages: [] });
      garbage.items();
    });
    expect(() => shard.write("clear")).toThrow("before its first write");
  });

  test("is not aborted by the cache miss of an earlier read", () => {
    const shard = coldShard();
    const { reads } = shard.machine;
    reads.run(commandByName(latin1Bytes("get"))!, SLOT, [latin1Bytes(KEY)], 0, Number.POSITIVE_INFINITY, 1);
    expect(reads.missingRows).toHaveLength(1);
    vi.spyOn(shard.keyspace, "fetch").mockImplementation(() => expect.fail("SWAPDB needs no rows"));
    shard.write("swap 0 1");
    expect(shard.read(`exists ${KEY}`)).toBe("0");
  });
});

describe("a reply with a view of the store's memory", () => {
  const elements = Array.from({ length: 200 }, (_, at) => `${at}`.padEnd(60, "x"));

  function withList(): Shard {
    const shard = new Shard();
    shard.write(`rpush ${KEY} ${elements.join(" ")}`);
    return shard;
  }

  // Both commands declare that they reply with an integer.
  test.each([
    ["read", "llen"],
    ["write", "incr"],
  ] as const)("outlives edits and eviction after a %s", (how, name) => {
    replaceHandler(name, (context, slot, [key = EMPTY_BYTES]) => {
      const { tree, row } = openCollection(context, slot, key, LIST);
      tree.seekAt(0);
      return array([OK, { type: "map", entries: [[bulk(tree.value), bulk(row?.payload ?? EMPTY_BYTES)]] }]);
    });
    const shard = withList();
    expect(shard[how](`${name} ${KEY}`)).toContain(elements[0]);
    shard.write(`lpop ${KEY}`);
    shard.flush();
    shard.expectRepliesToStay();
  });

  test("outlives the command's own change of the page", () => {
    replaceHandler("lpop", (context, slot, [key = EMPTY_BYTES]) => {
      const list = openCollection(context, slot, key, LIST);
      list.tree.seekAt(0);
      const reply = bulk(list.tree.value);
      list.tree.remove();
      list.save();
      return reply;
    });
    expect(withList().write(`lpop ${KEY}`)).toBe(`"${elements[0]}"`);
  });

  const popInPlace =
    (viewOf: (editor: InPlaceEditor) => Uint8Array): Handler =>
    (context, slot, [key = EMPTY_BYTES]) => {
      const editor = new InPlaceEditor(LIST);
      editor.openForEdit(context, slot, key);
      editor.tree.seekAt(0);
      const reply = bulk(viewOf(editor));
      editor.remove();
      editor.save();
      return reply;
    };

  test("outlives the command's own edit on the fast path", () => {
    replaceHandler(
      "lpop",
      popInPlace(({ tree }) => tree.value),
    );
    expect(withList().write(`lpop ${KEY}`)).toBe(`"${elements[0]}"`);
  });

  test("is never sent if it bypasses the cursor and the command has edited the row", () => {
    replaceHandler(
      "lpop",
      popInPlace(({ head }) => head),
    );
    expect(() => withList().write(`lpop ${KEY}`)).toThrow("may have overwritten");
  });

  test("outlives eviction, however many rows the command has read", () => {
    const shard = new Shard();
    const keys = Array.from({ length: 1_500 }, (_, at) => `k${at}`);
    shard.write(...keys.map((key) => `set ${key} ${"v".repeat(600)}`), `mget ${keys.join(" ")}`);
    shard.flush();
    shard.expectRepliesToStay();
  });

  test("is the only reason to keep a freed block intact", () => {
    const shard = withList();
    shard.write(`lpop ${KEY}`, `lpush ${KEY} a`, `lmove ${KEY} ${KEY} left right`);
    shard.read(`lrange ${KEY} 0 5`);
    const view = shard.keyspace.get(SLOT, latin1Bytes(KEY), false)?.payload;
    expect(new Set(view).size).toBeGreaterThan(1);
    shard.flush();
    // The key index may have reused the block since it was overwritten.
    expect([[0xdd], [0]]).toContainEqual([...new Set(view)]);
  });
});
