import { expect, test } from "vitest";
import { crc32, latin1, latin1Bytes } from "../../../base/index.ts";
import type { Engine, EngineSnapshot, RangeOptions, RangeResult } from "../../../env/index.ts";

/** An engine under test, with a way to crash it. */
export interface EngineUnderTest {
  readonly engine: Engine;
  /** Kills the engine without a shutdown, and opens a new one on the remaining data. */
  crash(): Promise<EngineUnderTest>;
  end(): Promise<void>;
}

const bytes = latin1Bytes;
const answer = <T>(request: (done: (value: T) => void) => void): Promise<T> =>
  new Promise((resolve) => request(resolve));

export const getText = async (engine: Engine, ...keys: string[]): Promise<(string | null | undefined)[]> => {
  const values = await answer<(Uint8Array | null | undefined)[]>((done) => engine.getMany(keys.map(bytes), done));
  return values.map((value) => (value instanceof Uint8Array ? latin1(value) : value));
};

/** Writes one batch. An undefined value deletes its key. */
export const write = (engine: Engine, changes: Record<string, string | undefined>): Promise<void> => {
  const batch = engine.batch();
  for (const [key, value] of Object.entries(changes)) {
    if (value === undefined) batch.delete(bytes(key));
    else batch.put(bytes(key), bytes(value));
  }
  return answer<number>((done) => batch.write(done)).then(() => undefined);
};

type TextRange = { readonly rows: string[]; readonly complete: boolean };

const rangeText = async (
  source: Engine | EngineSnapshot,
  from: string,
  to: string,
  limits: Partial<RangeOptions> = {},
): Promise<TextRange> => {
  const options = { from: bytes(from), to: bytes(to), rowsMax: 1000, bytesMax: 1 << 20, values: true, ...limits };
  const result = await answer<RangeResult>((done) => source.range(options, done));
  expect(result.corruption).toBeUndefined();
  return { rows: result.rows.map(([k, v]) => `${latin1(k)}=${latin1(v)}`), complete: result.complete };
};

/** The conformance tests that every implementation of `Engine` must pass. */
export function conformance(open: () => Promise<EngineUnderTest>): void {
  const check = (name: string, body: (under: EngineUnderTest) => Promise<EngineUnderTest | void>): void => {
    test(name, async () => {
      const under = await open();
      const last = (await body(under)) ?? under;
      await last.end();
    });
  };

  check("an empty engine holds nothing", async ({ engine }) => {
    expect(await getText(engine, "a", "")).toEqual([undefined, undefined]);
    expect(await rangeText(engine, "", "\xff")).toEqual({ rows: [], complete: true });
  });

  check(
    "tombstones change no result, even if the snapshot and the engine close during the read",
    async ({ engine }) => {
      const deleted = (prefix: string) => Array.from({ length: 40 }, (_, at) => [`${prefix}${at}`, undefined] as const);
      const large = "x".repeat(1 << 17);
      const tombstones = [...deleted("a"), ...deleted("b"), ...deleted("c")];
      await write(engine, { ...Object.fromEntries(tombstones.map(([key]) => [key, large])), b: "1", c: "2" });
      await write(engine, Object.fromEntries(tombstones));
      const snapshot = engine.snapshot();
      await write(engine, { c: "later" });
      const reads = [{ rowsMax: 2 }, { bytesMax: 1 }].map((limits) => rangeText(snapshot, "a", "z", limits));
      snapshot.close();
      await answer<void>((done) => engine.close(done));
      expect(await Promise.all(reads)).toEqual([
        { rows: ["b=1", "c=2"], complete: true },
        { rows: ["b=1"], complete: false },
      ]);
    },
  );

  check("values come in the order of the keys asked for", async ({ engine }) => {
    await write(engine, { a: "1", b: "2", c: "3" });
    expect(await getText(engine, "c", "x", "a", "a")).toEqual(["3", undefined, "1", "1"]);
  });

  check("completions are never delivered inside the call", async ({ engine }) => {
    let inside = true;
    const late = answer<boolean>((done) => engine.getMany([bytes("a")], () => done(inside)));
    const lateRange = answer<boolean>((done) =>
      engine.range({ from: bytes(""), to: bytes("z"), rowsMax: 1, bytesMax: 1, values: true }, () => done(inside)),
    );
    const batch = engine.batch();
    batch.put(bytes("a"), bytes("1"));
    const lateWrite = answer<boolean>((done) => batch.write(() => done(inside)));
    inside = false;
    expect(await Promise.all([late, lateRange, lateWrite])).toEqual([false, false, false]);
  });

  check("a blocking read sees what was written, and leaves other reads in flight alone", async ({ engine }) => {
    await write(engine, { a: "1", b: "" });
    const inFlight = getText(engine, "a");
    const found = ["a", "b", "c"].map((key) => engine.getNow(bytes(key), () => true));
    expect(found.map((value) => (typeof value === "string" ? value : latin1(value)))).toEqual(["1", "", "absent"]);
    expect(await inFlight).toEqual(["1"]);
  });

  check("later changes of one batch win over earlier ones", async ({ engine }) => {
    const batch = engine.batch();
    batch.put(bytes("a"), bytes("1"));
    batch.delete(bytes("a"));
    batch.delete(bytes("b"));
    batch.put(bytes("b"), bytes("2"));
    expect(batch.rows).toBe(4);
    await answer<number>((done) => batch.write(done));
    expect(await getText(engine, "a", "b")).toEqual([undefined, "2"]);
  });

  check("bytes put into a batch are copied before the call returns", async ({ engine }) => {
    const key = bytes("key");
    const value = bytes("value");
    const batch = engine.batch();
    batch.put(key, value);
    key.fill(0);
    value.fill(0);
    await answer<number>((done) => batch.write(done));
    expect(await getText(engine, "key")).toEqual(["value"]);
  });

  check("bytes handed out belong to the receiver", async ({ engine }) => {
    await write(engine, { a: "one" });
    const read = async (): Promise<Uint8Array> =>
      (await answer<(Uint8Array | null | undefined)[]>((done) => engine.getMany([bytes("a")], done)))[0] as Uint8Array;
    (await read()).fill(0);
    expect(latin1(await read())).toBe("one");
  });

  check("a read of keys ends with the value by which it has so many bytes", async ({ engine }) => {
    await write(engine, { a: "123", c: "45", d: "6" });
    const lengths = async (bytesMax: number): Promise<(number | undefined)[]> => {
      const keys = ["a", "b", "c", "d"].map(bytes);
      const values = await answer<(Uint8Array | null | undefined)[]>((done) => engine.getMany(keys, done, bytesMax));
      return values.map((value) => value?.length);
    };
    expect(await lengths(0)).toEqual([3]);
    expect(await lengths(3)).toEqual([3]);
    expect(await lengths(4)).toEqual([3, undefined, 2]);
    expect(await lengths(6)).toEqual([3, undefined, 2, 1]);
  });

  check("empty and large values, and every byte, come back as they were", async ({ engine }) => {
    const everyByte = latin1(Uint8Array.from({ length: 256 }, (_, i) => i));
    const large = latin1(Uint8Array.from({ length: 2_048 }, (_, i) => (i * 31) >>> 3)).repeat((9 << 20) / 2_048);
    await write(engine, { empty: "", [everyByte]: everyByte, large });
    const [empty, every, big] = await getText(engine, "empty", everyByte, "large");
    expect(empty).toBe("");
    expect(every === everyByte && big === large).toBe(true);
    const { rows } = await rangeText(engine, "empty", "empty\x00");
    expect(rows).toEqual(["empty="]);
  });

  check("a range is in the order of unsigned bytes, from inclusive, to exclusive", async ({ engine }) => {
    await write(engine, { "\xff": "", "\x80": "", b: "", "a\x00": "", a: "", "": "", "\x7f": "" });
    expect((await rangeText(engine, "", "\xff")).rows).toEqual(["=", "a=", "a\x00=", "b=", "\x7f=", "\x80="]);
    expect((await rangeText(engine, "a", "b")).rows).toEqual(["a=", "a\x00="]);
    expect((await rangeText(engine, "b", "b")).rows).toEqual([]);
  });

  check("a range ends at its limits and says whether there is more", async ({ engine }) => {
    await write(engine, { a: "xx", b: "xx", c: "xx" });
    expect(await rangeText(engine, "", "z", { rowsMax: 2 })).toEqual({ rows: ["a=xx", "b=xx"], complete: false });
    expect(await rangeText(engine, "", "z", { rowsMax: 3 })).toMatchObject({ rows: ["a=xx", "b=xx", "c=xx"] });
    expect(await rangeText(engine, "", "z", { bytesMax: 4 })).toEqual({ rows: ["a=xx", "b=xx"], complete: false });
    expect(await rangeText(engine, "", "z", { bytesMax: 1 })).toEqual({ rows: ["a=xx"], complete: false });
    expect(await rangeText(engine, "", "z", { rowsMax: 4 })).toMatchObject({ complete: true });
    expect(await rangeText(engine, "", "z", { values: false })).toEqual({ rows: ["a=", "b=", "c="], complete: true });
  });

  check("a range of heads has no payloads, and nothing of a corrupt row", async ({ engine }) => {
    const key = (name: string): string => `0000ss\x01${name}`;
    const row = (name: string, text: string): string => {
      const checksum = Uint32Array.of(crc32(bytes(key(name).slice(4) + text)));
      return text + latin1(new Uint8Array(checksum.buffer));
    };
    const [plain, expiring, payload] = ["\x01\x00version.", "\x02\x01version.expiry..", "v".repeat(1_000)];
    await write(engine, {
      [key("a")]: row("a", plain + payload),
      [key("b")]: row("b", expiring + payload),
      [key("c")]: row("another key", plain + payload),
      [key("d")]: row("d", plain),
    });
    const rows = [`${key("a")}=${plain}`, `${key("b")}=${expiring}`, `${key("c")}=`, `${key("d")}=${plain}`];
    expect(await rangeText(engine, "", "z", { heads: true, bytesMax: 500 })).toEqual({ rows, complete: true });
    const first = await rangeText(engine, "", "z", { heads: true, bytesMax: 500, rowsMax: 2 });
    expect(first).toEqual({ rows: rows.slice(0, 2), complete: false });
  });

  check("a snapshot stands still while the engine goes on", async ({ engine }) => {
    await write(engine, { a: "1", b: "1" });
    const snapshot = engine.snapshot();
    await write(engine, { a: "2", b: undefined, c: "2" });
    expect((await rangeText(snapshot, "", "z")).rows).toEqual(["a=1", "b=1"]);
    expect((await rangeText(engine, "", "z")).rows).toEqual(["a=2", "c=2"]);
    const later = engine.snapshot();
    snapshot.close();
    expect((await rangeText(later, "", "z")).rows).toEqual(["a=2", "c=2"]);
    later.close();
  });

  check("batches that were acknowledged survive a crash, in order", async (under) => {
    await write(under.engine, { a: "1", b: "1" });
    await write(under.engine, { a: "2", b: undefined, c: "2" });
    const next = await under.crash();
    expect((await rangeText(next.engine, "", "z")).rows).toEqual(["a=2", "c=2"]);
    await write(next.engine, { d: "3" });
    const last = await next.crash();
    expect((await rangeText(last.engine, "", "z")).rows).toEqual(["a=2", "c=2", "d=3"]);
    return last;
  });

  check("it says when a log is not needed any more, and writes its memtable on demand", async ({ engine }) => {
    let flushedLog = 0;
    engine.watch({
      onFlushedToTables: (log) => {
        flushedLog = log;
      },
      onCorruption: () => expect.unreachable("nothing is damaged"),
    });
    const batch = engine.batch();
    batch.put(bytes("a"), bytes("1"));
    const log = await answer<number>((done) => batch.write(done));
    await answer<void>((done) => engine.writeMemtable(done));
    expect(flushedLog).toBeGreaterThanOrEqual(log);
    expect(await getText(engine, "a")).toEqual(["1"]);
  });

  check("a snapshot may be closed while it is read", async ({ engine }) => {
    for (let n = 0; n < 20; n += 1) await write(engine, { [`k${n}`]: "x".repeat(1000) });
    for (let round = 0; round < 20; round += 1) {
      const snapshot = engine.snapshot();
      // The byte limit ends this read. An engine may need more than one step to reach it.
      const reads = [1, 2, 3].map(() => rangeText(snapshot, "", "z", { bytesMax: 3_000 }));
      snapshot.close();
      for (const { rows, complete } of await Promise.all(reads)) {
        expect(complete).toBe(false);
        expect(rows.length).toBeGreaterThan(0);
      }
    }
  });

  check("reads in progress and an open snapshot do not keep it from closing", async ({ engine }) => {
    await write(engine, { a: "1" });
    const snapshot = engine.snapshot();
    const values = getText(engine, "a");
    const range = rangeText(snapshot, "", "z");
    await answer<void>((done) => engine.close(done));
    expect(await values).toEqual(["1"]);
    expect((await range).rows).toEqual(["a=1"]);
  });

  check("it completes pending requests before it closes", async ({ engine }) => {
    await write(engine, { a: "1" });
    const told: string[] = [];
    engine.writeMemtable(() => told.push("written"));
    await answer<void>((done) => engine.close(done));
    expect(told).toEqual(["written"]);
  });

  check("it estimates the size of key ranges, before and after a flush", async ({ engine }) => {
    await write(engine, { a: "x".repeat(100_000), m: "y".repeat(300_000), z: "1" });
    const ranges = ["ab", "bm", "mn", "an"].map((ends) => ({
      from: Uint8Array.of(ends.charCodeAt(0)),
      to: Uint8Array.of(ends.charCodeAt(1)),
    }));
    const rounded = async (): Promise<number[]> =>
      (await answer<readonly number[]>((done) => engine.rangeSizes(ranges, done))).map((bytes) =>
        Math.round(bytes / 10_000),
      );
    expect(await rounded()).toEqual([10, 0, 30, 40]);
    await answer<void>((done) => engine.writeMemtable(done));
    expect(await rounded()).toEqual([10, 0, 30, 40]);
  });

  check("its size grows with what it holds", async ({ engine }) => {
    const size = (): Promise<number> => answer((done) => engine.sizeBytes(done));
    const before = await size();
    await write(engine, { a: latin1(Uint8Array.from({ length: 100_000 }, (_, i) => (i * i) >>> 5)) });
    expect(await size()).toBeGreaterThan(before + 10_000);
  });
}
