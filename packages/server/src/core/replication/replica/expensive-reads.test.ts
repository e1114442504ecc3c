import { expect, test } from "vitest";
import { CONNECTION_OUTPUT_BYTES_MAX, latin1Bytes, ROW_VALUE_BYTES_MAX } from "../../base/index.ts";
import { ADMISSION_LIMITS, ROW_WORK_BYTES } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  commandByName,
  type Reply,
  TransactionEncoder,
  transactions,
} from "../../execution/commands/index.ts";
import type { Row } from "../../storage/store/index.ts";
import { FORWARD_RETRY_MS } from "../routing/limits.ts";
import { READS_PER_CLOCK_CHECK } from "./read-server.ts";
import { ServingWorld } from "./testing/serving-world.ts";
import type { PendingRequest, Request } from "./types.ts";

/** Has large values, on which BITCOUNT is expensive, and small ones. */
class World extends ServingWorld {
  constructor(...large: readonly string[]) {
    super();
    for (const key of large) this.write(`setrange ${key} ${ROW_VALUE_BYTES_MAX - 1} a`);
    this.write("set small v");
  }

  /** Commands of one client, `get small` or `bitcount` of a large key. */
  of(client: number, lines: readonly string[], rest: Partial<Request> = {}): PendingRequest[] {
    return lines.map((line) => {
      const [command, key] = line.split(" ") as [string, string];
      return this.read(key, rest.allowStale === true, command, { client, ...rest });
    });
  }

  serve(...reads: readonly PendingRequest[]): void {
    this.serving.serve(reads, false);
  }

  /** Runs one iteration, and returns its replies. */
  pass(): string[] {
    const before = this.answered.length;
    this.admission.runIteration();
    return this.answered.slice(before);
  }
}

test("a cheap read overtakes the reads of other clients, but not those of its own client", () => {
  const world = new World("a");
  world.serve(...world.of(1, ["get small", "bitcount a", "get small"]), ...world.of(2, ["get small"]));
  expect(world.answered).toEqual(["small=v", "small=v"]);
  expect(world.serving.size).toBe(2);
  expect(world.pass()).toEqual(["a=3", "small=v"]);
  expect(world.serving.size).toBe(0);
  // The client has no waiting reads any more.
  world.serve(...world.of(1, ["get small"]));
  expect(world.answered).toHaveLength(5);
});

test("a read is charged for the bytes that it accesses, so a short range of a large value is cheap", () => {
  const world = new World("a");
  world.serve(...world.of(1, ["strlen a", "bitcount small", "bitcount nothing"]));
  expect(world.answered).toEqual([`a=${ROW_VALUE_BYTES_MAX}`, "small=5", "nothing=0"]);
});

test("a read of many rows is expensive even without values", () => {
  const world = new World();
  const exists = (rows: number): void => {
    const args = Array.from({ length: rows }, () => new TextEncoder().encode("small"));
    world.serve({ ...world.read("small", false, "exists", { client: 1, args }), args });
  };
  const free = ADMISSION_LIMITS.freeReadBytes / ROW_WORK_BYTES;
  exists(free);
  expect(world.answered).toEqual([`small=${free}`]);
  exists(free + 1);
  expect(world.answered).toHaveLength(1);
  expect(world.pass()).toEqual([`small=${free + 1}`]);
});

test("a read without a client id has a queue of its own", () => {
  const world = new World("a");
  world.serve(world.read("a", false, "bitcount"), world.read("small"));
  expect(world.answered).toEqual(["small=v"]);
  expect(world.pass()).toEqual(["a=3"]);
});

test("a delayed read sees the newest state, and its client's later reads see no older state", () => {
  const world = new World("a");
  world.serve(...world.of(1, ["bitcount a", "get small"]));
  world.write("set a \xff");
  world.write("set small w");
  // The read is not reported as retried, because no later read has been answered.
  expect(world.pass()).toEqual(["a=8", "small=w"]);
});

test("missing rows are fetched, and the read is then charged for their size", () => {
  const world = new World("a");
  world.forget("a");
  world.serve(...world.of(1, ["bitcount a", "get small"]));
  // The later read is answered first.
  expect(world.answered).toEqual(["small=v"]);
  world.fetched();
  expect(world.pinned).toBe(1);
  world.write("set a \xff");
  // The read is reported as retried, because the later read may have seen an older state.
  expect(world.pass()).toEqual(["!a=8"]);
  expect(world.pinned).toBe(0);
});

test("an EXEC that reads much runs in time slices, and all its replies come from one state", () => {
  const world = new World("a", "b");
  const read = world.stateMachine.reads.run.bind(world.stateMachine.reads);
  let parts = 0;
  world.stateMachine.reads.run = (...args) => {
    parts += 1;
    world.iterationMs += ADMISSION_LIMITS.iterationMs;
    return read(...args);
  };
  const exec = (): string[] => {
    const encoder = new TransactionEncoder();
    const bitcount = commandByName(latin1Bytes("bitcount")) as CommandSpec;
    for (const key of ["a", "b", "a", "b"]) encoder.add(bitcount.opcode, [latin1Bytes(key)]);
    const args = [encoder.finish([])];
    const replies: string[] = [];
    const complete = (reply: Reply): void => {
      if (reply.type === "array") replies.push(reply.items.map((item) => "value" in item && item.value).join(" "));
    };
    const { request } = world.read("a", false, "get", { client: 1, args, complete, spec: transactions.read });
    world.serve({ request, args, arrivedMs: 0 });
    parts = 0;
    return replies;
  };
  const undisturbed = exec();
  for (let pass = 1; pass <= 4; pass += 1) {
    expect(undisturbed).toEqual([]);
    // The transaction does not read this key.
    world.write("set small w");
    world.pass();
  }
  expect([undisturbed, parts]).toEqual([["3 3 3 3"], 4]);

  const changed = exec();
  world.pass();
  world.write("set a \xff");
  for (let pass = 2; pass <= 5; pass += 1) world.pass();
  expect(changed).toEqual(["8 3 8 3"]);

  // A snapshot that includes a SWAPDB brings other rows, with versions that are older than the read.
  const replaced = exec();
  world.pass();
  const { slot } = world.read("a").request;
  world.keyspace.put(slot, latin1Bytes("a"), world.keyspace.get(slot, latin1Bytes("b")) as Row);
  world.write("set small x");
  world.serving.stateReplaced();
  for (let pass = 2; pass <= 5; pass += 1) world.pass();
  expect(replaced).toEqual(["3 3 3 3"]);

  // A transaction whose keys keep changing finally runs without interruption.
  const changing = exec();
  for (let pass = 1; changing.length === 0; pass += 1) {
    expect(pass).toBeLessThan(10);
    world.pass();
    world.write("set a \x01");
  }
  expect(changing).toEqual(["1 3 1 3"]);
  expect(world.serving.size).toBe(0);
});

test("a deposed leader returns its queued reads, except those that may be stale", () => {
  const world = new World("a");
  world.serve(...world.of(1, ["bitcount a", "get small"]));
  world.serving.serve(world.of(2, ["bitcount a"], { allowStale: true }), true);
  const given = world.serving.takeLinearizable();
  expect(given.map(({ request }) => request.spec.name)).toEqual(["bitcount", "get"]);
  expect(world.serving.size).toBe(1);
  expect(world.pass()).toEqual(["a=3"]);
  expect(world.serving.size).toBe(0);
});

test("a replica that stops returns all reads and unpins their rows", () => {
  const world = new World("a");
  world.forget("a");
  world.serving.serve(world.of(2, ["bitcount a"], { allowStale: true }), true);
  world.fetched();
  expect(world.pinned).toBe(1);
  expect(world.serving.takeAll()).toHaveLength(1);
  expect(world.pinned).toBe(0);
  expect(world.serving.size).toBe(0);
  expect(world.pass()).toEqual([]);
});

test("reads that a reply's callback causes to be returned in mid-iteration are neither answered twice nor lost", () => {
  const world = new World("a");
  let given: PendingRequest[] = [];
  const [first, ...others] = world.of(1, ["bitcount a", "bitcount a", "get small"]) as [
    PendingRequest,
    ...PendingRequest[],
  ];
  const complete = (): void => {
    given = world.serving.takeLinearizable();
    world.serve(...world.of(1, ["bitcount a"]));
  };
  world.serve({ ...first, request: { ...first.request, complete } }, ...others);
  expect(world.pass()).toEqual(["a=3"]);
  expect(given).toHaveLength(2);
  expect(world.serving.size).toBe(0);
});

test("an abandoned read is not run", () => {
  const world = new World("a");
  const postponed: string[] = [];
  const unwanted = { unwanted: true, postpone: () => void postponed.push("unwanted") };
  world.serve(...world.of(1, ["bitcount a", "get small"], unwanted), ...world.of(2, ["bitcount a"]));
  expect(world.pass()).toEqual(["a=3"]);
  expect(postponed).toEqual(["unwanted", "unwanted"]);
  expect(world.serving.size).toBe(0);
});

test("forwarded reads are returned together before their node considers them lost", () => {
  const world = new World("a");
  const postponed: number[] = [];
  const returnToSender = (): void => expect.fail("its way is right");
  const forwarded = { returnToSender, postpone: (bytes: number) => void postponed.push(bytes) };
  world.serve(...world.of(1, ["bitcount a", "bitcount a"], forwarded), ...world.of(2, ["bitcount a"]));
  world.serving.tick(FORWARD_RETRY_MS / 2, Number.NEGATIVE_INFINITY);
  expect(postponed).toEqual([]);
  world.serving.tick(FORWARD_RETRY_MS - 1, Number.NEGATIVE_INFINITY);
  expect(postponed).toHaveLength(2);
  expect(CONNECTION_OUTPUT_BYTES_MAX / (postponed[0] as number)).toBeGreaterThan(100);
  expect(world.serving.size).toBe(1);
  expect(world.pass()).toEqual(["a=3"]);
});

test("cheap reads have a time budget too: those that do not fit into an iteration wait, in order", () => {
  const world = new World();
  world.answerMs = ADMISSION_LIMITS.iterationMs / READS_PER_CLOCK_CHECK;
  const count = 4 * READS_PER_CLOCK_CHECK;
  const answered: number[] = [];
  const reads = Array.from({ length: count }, (_, n) => {
    const read = world.read("small", false, "get", { client: 1 + (n % 3) });
    const complete = (): void => {
      world.iterationMs += world.answerMs;
      answered.push(n);
    };
    return { ...read, request: { ...read.request, complete } };
  });
  world.serve(...reads);
  expect(answered).toHaveLength(2 * READS_PER_CLOCK_CHECK);
  for (let passes = 0; world.serving.size > 0; passes += 1) {
    expect(passes).toBeLessThan(4);
    world.pass();
  }
  for (const client of [0, 1, 2]) {
    const own = answered.filter((n) => n % 3 === client);
    expect(own).toEqual([...own].sort((left, right) => left - right));
  }
  expect(new Set(answered).size).toBe(count);
});
