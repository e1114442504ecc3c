import fc from "fast-check";
import { beforeEach, expect, test } from "vitest";
import {
  ADMISSION_LIMITS,
  AdmissionControl,
  COOLDOWN_FACTOR,
  FOREGROUND_REQUESTS_MIN,
  LONG_WORK_MS,
  type ScheduledWork,
} from "./index.ts";

const { longBytes, memtableBytesMax, iterationMs, cooldownMsMax, writesBytesMax } = ADMISSION_LIMITS;
let nowMs: number;
let memtableBytes: number;
let flushed: (() => void) | undefined;
let passes: number;
let taken: string[];
let admission: AdmissionControl;

beforeEach(() => {
  nowMs = 0;
  memtableBytes = 0;
  flushed = undefined;
  passes = 0;
  taken = [];
  admission = new AdmissionControl({
    env: { monotonicMs: () => nowMs, requestIteration: () => void (passes += 1) },
    store: {
      get memtableBytes() {
        return memtableBytes;
      },
      flush(done) {
        flushed = () => {
          memtableBytes = 0;
          done();
        };
      },
    },
  });
});

/** Work of the given duration, at about a megabyte per half millisecond. Its cost is known only afterwards. */
const work = (client: string, name: string, ms: number): ScheduledWork => ({
  client,
  runTimeSlice(workMax) {
    if (ms * 2e6 > workMax) return false;
    nowMs += ms;
    taken.push(name);
    return true;
  },
});
const wait = (client: string, ms: number, count = 1, name = client): void => {
  for (let n = 0; n < count; n += 1) admission.enqueue(work(client, name, ms), true);
};
function pass(): string {
  taken = [];
  admission.runIteration();
  return taken.join(" ");
}
/** Starts a period of foreground load. */
function othersAsk(): void {
  admission.foregroundLoad.reads = FOREGROUND_REQUESTS_MIN;
  admission.foregroundLoad.tick(nowMs);
}
/** A connection with a waiting command, which is recorded when it starts. */
function connection(name: string, bytes: number): ScheduledWork & { ask(): boolean } {
  const one = {
    client: name,
    ask(): boolean {
      const begins = admission.beginWrite(one, bytes);
      if (begins) taken.push(name);
      return begins;
    },
    runTimeSlice(): boolean {
      one.ask();
      return true;
    },
  };
  return one;
}

test("an iteration runs at least one time slice and what fits its budget; the rest runs later, in order", () => {
  wait("a", iterationMs / 2, 3);
  passes = 0;
  expect([pass(), passes]).toEqual(["a a", 1]);
  expect([pass(), pass(), passes]).toEqual(["a", "", 2]);
  wait("a", 50 * iterationMs, 2);
  expect([pass(), pass()]).toEqual(["a", "a"]);
});

test("under foreground load, expensive work gets as much time as the cheap requests have taken", () => {
  wait("a", 1, 100);
  expect(pass()).toHaveLength(2 * iterationMs - 1);
  othersAsk();
  expect(pass()).toBe("a");
  nowMs += 3;
  expect(pass()).toBe("a a a");
  nowMs += 5 * iterationMs;
  expect(pass()).toHaveLength(2 * iterationMs - 1);
});

test("no client waits for another's whole backlog, and a client with large requests gets an equal share", () => {
  wait("A", 8, 3);
  wait("b", 2, 12);
  const all: string[] = [];
  for (let passes = 0; passes < 9; passes += 1) all.push(...pass().split(" "));
  expect(all.join("").slice(0, 11)).toBe("AbbbbAbbbbA");
});

test("work that needs several time slices gets them consecutively and is charged as a whole", () => {
  const inParts = (client: string, parts: number): void => {
    let left = parts;
    const runTimeSlice = (): boolean => {
      nowMs += iterationMs;
      taken.push(client);
      left -= 1;
      return left === 0;
    };
    admission.enqueue({ client, runTimeSlice }, true);
  };
  for (const client of ["a", "b"]) inParts(client, 3);
  inParts("a", 1);
  wait("c", iterationMs, 2);
  expect(Array.from({ length: 9 }, pass).join("")).toBe("aaabbbcca");
});

test("a late client gets no credit for its absence and does not wait behind clients that were served", () => {
  wait("a", iterationMs, 9);
  wait("b", iterationMs, 9);
  for (let passes = 0; passes < 6; passes += 1) pass();
  wait("late", iterationMs, 3);
  const next = [pass(), pass(), pass(), pass(), pass(), pass()];
  expect(next.indexOf("late")).toBeLessThan(2);
  expect(next.filter((name) => name === "late")).toHaveLength(2);
});

test("new clients cannot starve a client that was served", () => {
  wait("old", iterationMs, 2);
  pass();
  let turns = 0;
  for (; turns < 1_000; turns += 1) {
    wait(`new ${turns}`, iterationMs);
    if (pass() === "old") break;
  }
  expect(turns).toBeLessThan(100);
});

test("cheap work queued after a client's expensive work shares its time slice", () => {
  wait("a", 0.5);
  for (let n = 0; n < 5; n += 1) admission.enqueue(work("a", "get", 0.01), false);
  wait("b", 0.5);
  expect(admission.hasQueuedWork("a")).toBe(true);
  expect(pass()).toBe("a get get get get get b");
  expect(admission.hasQueuedWork("a")).toBe(false);
});

test("under foreground load, long work waits for a cooldown after long work, and short work continues", () => {
  othersAsk();
  wait("a", LONG_WORK_MS, 2);
  expect(pass()).toBe("a");
  passes = 0;
  wait("b", 1);
  expect(passes).toBe(1);
  expect([pass(), pass()]).toEqual(["b", ""]);
  nowMs += LONG_WORK_MS * COOLDOWN_FACTOR;
  expect(pass()).toBe("a");
});

test("a cooldown is bounded, and there is none without foreground load", () => {
  wait("a", 60_000, 3);
  expect([pass(), pass()]).toEqual(["a", "a"]);
  othersAsk();
  expect(pass()).toBe("");
  nowMs += cooldownMsMax;
  othersAsk();
  expect(pass()).toBe("a");
});

test("synchronous work has a time budget per iteration; beyond it, callers queue for time slices", () => {
  const asking = ["a", "b", "c"].map((client) => {
    const one: ScheduledWork = {
      client,
      runTimeSlice(): boolean {
        admission.runIfAdmitted(one, () => {
          nowMs += iterationMs;
          taken.push(client);
        });
        return true;
      },
    };
    return one;
  });
  for (const one of [...asking, ...asking]) one.runTimeSlice(0);
  expect(taken).toEqual(["a"]);
  expect([pass(), pass(), pass(), pass()]).toEqual(["b", "c", "a", ""]);
});

test("expensive writes in flight are limited; later writes wait in order, however small", () => {
  const [a, b, c] = [connection("a", writesBytesMax), connection("b", longBytes), connection("c", 1)];
  expect([a.ask(), b.ask(), c.ask(), b.ask()]).toEqual([true, false, false, false]);
  expect(pass()).toBe("");
  admission.endWrite(writesBytesMax);
  expect(pass()).toBe("b c");
  expect(connection("large", 10 * writesBytesMax).ask()).toBe(false);
  admission.endWrite(longBytes);
  expect(pass()).toBe("");
  admission.endWrite(1);
  expect(pass()).toBe("large");
});

test("a client's reads pass its write that waits for capacity, since the write in flight may wait for them", () => {
  const [a, b] = [connection("a", writesBytesMax), connection("b", 1)];
  expect([a.ask(), a.ask(), b.ask()]).toEqual([true, false, false]);
  wait("a", 0, 1, "first");
  admission.enqueue(work("a", "second", 0), false);
  expect([pass(), pass()]).toEqual(["first second", ""]);
  admission.endWrite(writesBytesMax);
  const next = pass();
  admission.endWrite(next === "a" ? writesBytesMax : 1);
  expect([next, pass()].sort()).toEqual(["a", "b"]);
});

test("under foreground load, a write that would fill the memtable waits for a flush, after which one write starts", () => {
  othersAsk();
  memtableBytes = memtableBytesMax;
  const [a, b] = [connection("a", 1), connection("b", 1)];
  expect([a.ask(), b.ask(), pass()]).toEqual([false, false, ""]);
  flushed?.();
  // The memtable fills up again immediately.
  memtableBytes = memtableBytesMax;
  expect([pass(), pass()]).toEqual(["a", ""]);
  flushed?.();
  expect(pass()).toBe("b");
});

test("without foreground load, a write does not wait for a flush", () => {
  memtableBytes = memtableBytesMax;
  expect(connection("a", 1).ask()).toBe(true);
});

test("removed work no longer waits, even if it is removed during a time slice", () => {
  const leaving: ScheduledWork = {
    client: "a",
    runTimeSlice() {
      admission.remove(({ client }) => client === "a");
      wait("a", 0, 1, "again");
      return true;
    },
  };
  admission.enqueue(leaving, false);
  wait("a", 0, 3);
  wait("b", 0, 1);
  expect(pass()).toBe("b again");
  expect(admission.hasQueuedWork("a")).toBe(false);
});

test("property: nothing is lost or run twice, each client's order holds, and waiting is bounded by a fair share", () => {
  const one = fc.record({
    client: fc.nat(4),
    ms: fc.integer({ min: 1, max: 40 }),
    pass: fc.boolean(),
    ask: fc.boolean(),
  });
  fc.assert(
    fc.property(fc.array(one, { minLength: 1, maxLength: 60 }), (steps) => {
      nowMs = 0;
      admission = new AdmissionControl({
        env: { monotonicMs: () => nowMs, requestIteration: () => {} },
        store: { memtableBytes: 0, flush: (done) => done() },
      });
      const sent: string[][] = Array.from({ length: 5 }, () => []);
      const done: string[] = [];
      const runs = (): void => {
        pass();
        done.push(...taken);
      };
      for (const [at, { client, ms, pass: passes, ask }] of steps.entries()) {
        if (ask) othersAsk();
        (sent[client] as string[]).push(`${client}:${at}`);
        wait(`${client}`, ms, 1, `${client}:${at}`);
        if (passes) runs();
      }
      for (let passes = 0; done.length < steps.length; passes += 1) {
        expect(passes).toBeLessThan(10 * steps.length);
        nowMs += cooldownMsMax;
        runs();
      }
      for (const [client, own] of sent.entries()) {
        expect(done.filter((name) => name.startsWith(`${client}:`))).toEqual(own);
      }
    }),
  );
});
