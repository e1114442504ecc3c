import { describe, expect, test, vi } from "vitest";
import { LEVEL_2, PAGING, type Paging } from "../../../base/index.ts";
import { RowClass } from "../../../storage/store/engine-format.ts";
import { Entries, Replica } from "../testing/replica.ts";

const SMALL: Paging = { rowBytesMax: 512, editedRowBytesMax: 64, stringPageBytes: 16, stepElements: 1_024 };

/** A shard on the real store. */
class Shard {
  readonly log: Entries;
  readonly replica: Replica;

  constructor(paging: Paging, level?: number) {
    this.log = new Entries().raise(level);
    this.replica = new Replica(1 << 30, { paging, clockCheckBytes: 1 << 30 }, 65_536);
  }

  run(line: string): string {
    const { index } = this.log.add(line);
    this.replica.apply(this.log);
    return this.replica.replies.get(`${index} 0`) as string;
  }

  /** Runs a command with nothing in memory. Returns its reply, and what it fetched. */
  runCold(line: string): { reply: string; restarts: number; pages: number } {
    this.replica.flush();
    this.replica.crash();
    const fetch = vi.spyOn(this.replica.keyspace, "fetch");
    const reply = this.run(line);
    const pages = fetch.mock.calls.flatMap(([needs]) => needs.filter(({ isPage }) => isPage).map(({ key }) => key));
    return { reply, restarts: fetch.mock.calls.length, pages: new Set(pages).size };
  }

  /** The number of pages in the engine after garbage collection. */
  get pages(): number {
    while (this.replica.machine.hasUnlinkedPages) this.run("clear");
    this.replica.flush();
    return this.replica.rowsOf(RowClass.page);
  }
}

const text = (length: number, first = 0): string =>
  Array.from({ length }, (_, at) => String.fromCharCode(97 + ((first + at + (at >> 5)) % 26))).join("");

describe("a string in pages", () => {
  test("stores no holes", () => {
    const shard = new Shard(PAGING);
    expect(shard.run("setbit k 4294967295 1")).toBe("0");
    expect(shard.run("setbit k 1073741824 1")).toBe("0");
    expect(shard.pages).toBe(4);
    expect(shard.runCold("bitcount k")).toMatchObject({ reply: "2", pages: 4 });
    expect(shard.runCold("bitpos k 1").reply).toBe("1073741824");
    expect(Number(shard.run("memory usage k"))).toBeLessThan(9_000);
  });

  const VALUE = text(80_000);

  test.each([
    ["strlen k", "80000", 0],
    ["getbit k 400001", "1", 2],
    ["setbit k 400000 1", "0", 2],
    ["getrange k 70000 70019", `"${VALUE.slice(70_000, 70_020)}"`, 3],
    ["setrange k 40001 abc", "80000", 2],
    ["append k abc", "80003", 1],
    ["bitfield k incrby u8 #100 1 get u8 #70000", `[${VALUE.charCodeAt(100) + 1} ${VALUE.charCodeAt(70_000)}]`, 4],
    ["bitpos k 1", "1", 2],
    ["incr k", "(error) ERR value is not an integer or out of range", 34],
    ["expire k 100", "1", 0],
    ["set k short", "OK", 0],
  ])("%s fetches only the pages that it touches", (line, reply, pages) => {
    const shard = new Shard(SMALL);
    shard.run(`set k ${VALUE}`);
    expect(shard.runCold(line)).toMatchObject({ reply, pages });
  });

  test("commands on the whole of a cold string restart only a few times", () => {
    const shard = new Shard(SMALL);
    shard.run(`set k ${VALUE}`);
    shard.run(`set ones ${"\xff".repeat(80_000)}`);
    for (const line of [
      "get k",
      "mget k ones",
      "bitcount k",
      "bitop xor x k ones",
      "copy k c",
      "bitpos ones 0",
      "getdel c",
    ]) {
      const { reply, restarts } = shard.runCold(line);
      expect(reply, line).not.toContain("error");
      expect(restarts, line).toBeLessThan(20);
    }
  });

  test.each([
    "del k",
    "set k short",
    "getdel k",
    "getex k pxat 1",
    "rename other k",
    "exec append k more ; setbit k 900000 1 ; del k",
    `exec set k ${text(700)} ; setrange k 5000 x ; rename k moved ; set moved short`,
  ])("is garbage-collected after %.40s", (line) => {
    const shard = new Shard(SMALL);
    shard.run("set other short");
    shard.run(`set k ${text(2_000)}`);
    expect(shard.pages).toBe(126);
    expect(shard.runCold(line).reply).not.toContain("error");
    expect(shard.pages).toBe(0);
  });

  test("keeps its TTL when it changes, and is hidden once that has passed", () => {
    const shard = new Shard(SMALL);
    shard.run(`set k ${text(2_000)} px 500`);
    shard.run("setbit k 20000 1");
    expect(shard.run("pttl k")).toBe("500");
    shard.log.logTimeMs += 500;
    expect(shard.runCold("setbit k 1 1").reply).toBe("0");
    expect([shard.run("strlen k"), shard.pages]).toEqual(["1", 0]);
  });

  test("a transaction sees its own changes, and earlier replies do not", () => {
    const shard = new Shard(SMALL);
    shard.run(`set k ${"a".repeat(600)}`);
    const version = shard.replica.versionOf("k");
    const reply = shard.run(
      "exec getrange k 14 17 ; setrange k 15 XY ; copy k c ; setrange k 16 Z ; getrange k 14 17 ; getrange c 14 17",
    );
    expect(reply).toBe('["aaaa" 600 1 600 "aXZa" "aXYa"]');
    expect(shard.run(`exec k@${version} ; get k`)).toBe("(nil)");
    const watched = shard.replica.versionOf("k");
    shard.run("setrange k 14 ____");
    expect(shard.run(`exec k@${watched} ; get k`)).toBe("(nil)");
    shard.replica.expectRepliesToStay();
  });

  test.each(["setbit k 0 1", "append k x", "expire k 100", "rename k r", "copy k c", "move k 1"])(
    "is made from a long row of level 2 by %s",
    (line) => {
      const shard = new Shard(SMALL, LEVEL_2);
      shard.run(`set k ${text(2_000)}`);
      shard.run("setbit k 0 0");
      expect(shard.pages).toBe(0);
      shard.log.raise();
      expect(shard.runCold("getrange k 1990 -1").reply).toBe(`"${text(2_000).slice(1_990)}"`);
      expect(shard.runCold(line).reply).not.toContain("error");
      expect(shard.pages).toBeGreaterThanOrEqual(126);
    },
  );
});

describe("an element with several overflow pages", () => {
  const [long, other] = [text(5_000), text(5_001)];

  test.each([
    ["hash value", [`hset k f ${long} g short`], "hget k f", `"${long}"`, "hdel k f"],
    ["hash field", [`hset k ${long} ${other} g short`], `hget k ${long}`, `"${other}"`, `hdel k ${long}`],
    ["list element", [`rpush k a ${long} b`], "lindex k 1", `"${long}"`, "lset k 1 short"],
    ["set member", [`sadd k ${long} short`], `smismember k ${long} ${other}`, "[1 0]", `srem k ${long}`],
    [
      "sorted set member",
      [`zadd k 1 ${long} 1 ${other} 2 z`],
      "zrange k 0 1",
      `["${long}" "${other}"]`,
      "zremrangebyscore k 1 1",
    ],
    ["stream entry", [`xadd k 1-1 f ${long}`], "xrange k - +", `[["1-1" ["f" "${long}"]]]`, "xdel k 1-1"],
  ])("%s", (_, writes, read, reply, removal) => {
    const shard = new Shard(SMALL);
    for (const line of writes) shard.run(line);
    expect(shard.pages).toBeGreaterThanOrEqual(10);
    const cold = shard.runCold(read);
    expect(cold.reply).toBe(reply);
    expect(cold.restarts).toBeLessThan(5);
    shard.runCold("copy k c");
    expect(shard.run(read.replace(" k ", " c "))).toBe(reply);
    shard.run("del c");
    shard.runCold(removal);
    expect(shard.pages).toBe(0);
  });
});
