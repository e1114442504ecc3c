import fc from "fast-check";
import { expect, test } from "vitest";
import { firstLevelOf, index, LEVEL_NEWEST, latin1Bytes, REQUEST_MS_MAX, type Term, term } from "../../base/index.ts";
import { type CommandSpec, commandByName, type Reply } from "../../execution/commands/index.ts";
import {
  CommandSplitter,
  decodeAssembledCommand,
  decodeCommandPart,
  EntryDecoder,
  type InternalRequest,
  type JobServices,
  SESSION_OPEN,
  type SessionHeader,
  WHOLE_SHARE,
} from "../../execution/state-machine/index.ts";
import { Entries, Replica, SLOT } from "../../execution/state-machine/testing/replica.ts";
import { BOOTSTRAP, EntryKind } from "../../raft/index.ts";
import { Proposals } from "./proposals.ts";
import type { Request } from "./types.ts";

const LIMITS = { wholeBytesMax: 100, partBytes: 32, extraMs: 1_000 };
const VALUE = "0123456789".repeat(30);

/** A leader whose proposals are appended to a log at once. */
class Leader {
  readonly log = new Entries().raise();
  readonly proposals = new Proposals(() => 0, undefined, undefined, LIMITS);
  readonly replies: Reply[] = [];
  term: Term = BOOTSTRAP.term;
  level: number = LEVEL_NEWEST;
  memoryShare: number = WHOLE_SHARE;
  readonly #clocks = { monotonicMs: () => 0, timeMs: () => 1_000 };

  submit(
    spec: CommandSpec,
    args: readonly Uint8Array[],
    sessionHeader?: SessionHeader,
    isRetriedForever = false,
  ): void {
    const complete = (reply: Reply): void => void this.replies.push(reply);
    const request: Request = { spec, args, slot: SLOT, sessionHeader, redirect: false, allowStale: false, complete };
    this.proposals.add(
      { ...request, isRetriedForever },
      args,
      this.#clocks,
      this.level,
      false,
      false,
      this.memoryShare,
    );
  }

  write(line: string, sessionHeader?: SessionHeader): void {
    const [name, ...args] = line.split(" ").map(latin1Bytes);
    this.submit(commandByName(name!)!, args, sessionHeader);
  }

  next(): Uint8Array {
    return this.proposals.next(1, this.term, this.#clocks);
  }

  /** Logs and commits up to `count` entries. */
  commit(count = Number.POSITIVE_INFINITY): void {
    for (let left = count; left > 0 && this.proposals.canPropose(this.term); left -= 1) {
      const at = index(this.log.all.at(-1)!.index + 1);
      const entry = { index: at, term: this.term, kind: EntryKind.normal, data: this.next() };
      this.log.all.push(entry);
      this.proposals.accepted(1, this.term, at);
      this.proposals.matchCommitted(entry);
      this.proposals.onEntryApplied();
    }
  }
}

function appliedBy({ log }: Leader): Replica {
  const replica = new Replica(1 << 20);
  replica.apply(log);
  return replica;
}

const stagedRows = ({ keyspace }: Replica): number => keyspace.systemNames("staged").length;

test("the parts of any command assemble to that command", () => {
  const anyArgs = fc.array(fc.uint8Array({ maxLength: 40 }), { maxLength: 20 });
  fc.assert(
    fc.property(anyArgs, fc.integer({ min: 1, max: 50 }), (args, partBytes) => {
      const splitter = new CommandSplitter(7, args, 1, 1);
      const bytes: number[] = [];
      while (!splitter.isDone) {
        const part = decodeCommandPart(splitter.next(partBytes));
        expect(part.offset).toBe(bytes.length);
        expect(part.bytes.length).toBeLessThanOrEqual(partBytes + 6);
        bytes.push(...part.bytes);
      }
      expect(decodeAssembledCommand(Uint8Array.from(bytes))).toEqual({ opcode: 7, args });
    }),
  );
});

test.each(["crash", "move"] as const)("a large write takes effect once, with a %s after every entry", (fault) => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.commit();
  expect(leader.log.all.length).toBeGreaterThan(10);
  const replica = new Replica(0);
  const faults = new Set<number>();
  replica.apply(leader.log, () => {
    if (faults.has(replica.machine.applied.index)) return false;
    faults.add(replica.machine.applied.index);
    const isLast = replica.machine.applied.index === leader.log.all.at(-1)!.index;
    expect(replica.machine.keyspace.keys).toBe(isLast ? 1 : 0);
    replica.flush();
    replica[fault]();
    return true;
  });
  expect(replica.read("get key")).toContain(VALUE);
  expect([replica.read("strlen key"), stagedRows(replica)]).toEqual(["300", 0]);
});

test("the parts survive FLUSHALL, and the command runs after it", () => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.commit(3);
  leader.log.add("set key old", "flushall");
  const replica = appliedBy(leader);
  replica.flush();
  replica.crash();
  leader.commit();
  replica.apply(leader.log);
  expect(replica.read("strlen key")).toBe("300");
});

test("a large write that is logged twice in a session takes effect once", () => {
  const leader = new Leader();
  leader.submit(SESSION_OPEN, []);
  leader.commit();
  const session = Number([...appliedBy(leader).replies.values()].at(-1));
  for (let attempt = 0; attempt < 2; attempt += 1)
    leader.write(`append key ${VALUE}`, { session, sequence: 1, ackedBelow: 1 });
  leader.commit();
  const replica = appliedBy(leader);
  expect([[...replica.replies.values()].at(-1), replica.read("strlen key"), stagedRows(replica)]).toEqual([
    "300",
    "300",
    0,
  ]);
});

test("ordinary writes wait for a few parts at most", () => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.write("set small 1");
  let entries = 0;
  for (; leader.proposals.canPropose(leader.term); entries += 1) {
    leader.next();
    leader.proposals.accepted(1, leader.term, index(100 + entries));
  }
  expect([entries, leader.proposals.commands, leader.proposals.isStaging]).toEqual([5, 0, true]);
});

test("a part that the Raft core had no room for is proposed again, and a new term starts again", () => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.commit(3);
  leader.term = term(leader.term + 1);
  leader.commit(3);
  leader.next();
  expect(leader.proposals.dropped(1, true)).toEqual([]);
  leader.commit();
  expect(appliedBy(leader).read("strlen key")).toBe("300");
});

test("a final entry that the Raft core had no room for is proposed again, without the parts", () => {
  const [undisturbed, leader] = [new Leader(), new Leader()];
  for (const each of [undisturbed, leader]) each.write(`append key ${VALUE}`);
  const entriesBefore = leader.log.all.length;
  undisturbed.commit();
  leader.commit(undisturbed.log.all.length - entriesBefore - 1);
  for (let drops = 0; drops < 2; drops += 1) {
    leader.next();
    expect(leader.proposals.dropped(1, true)).toEqual([]);
  }
  leader.commit();
  expect(leader.log.all).toEqual(undisturbed.log.all);
  expect(appliedBy(leader).read("strlen key")).toBe("300");
});

test("a command that lacks a part has no effect", () => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.commit(3);
  leader.next();
  leader.proposals.dropped(1, true);
  leader.next();
  leader.proposals.accepted(1, leader.term, leader.log.add("set other 1").index);
  leader.proposals.matchCommitted(leader.log.all.at(-1)!);
  leader.commit();
  const replica = appliedBy(leader);
  expect([...replica.replies.values()].at(-1)).toContain("had no effect");
  expect(replica.read("exists key")).toBe("0");
});

test("a write that is retried forever keeps its progress, while the one behind it times out", () => {
  const leader = new Leader();
  const args = ["key", VALUE].map(latin1Bytes);
  leader.submit(commandByName(latin1Bytes("append"))!, args, undefined, true);
  leader.write(`append other ${VALUE}`);
  for (let tick = 0; tick < 20; tick += 1) {
    leader.commit(1);
    leader.proposals.expire(REQUEST_MS_MAX);
    expect(leader.replies).toMatchObject([{ kind: "CLUSTERDOWN" }]);
  }
  const replica = appliedBy(leader);
  expect([replica.read("strlen key"), replica.read("exists other")]).toEqual(["300", "0"]);
});

test.each([undefined, term(BOOTSTRAP.term + 1)])(
  "a logged write that is retried forever times out only after a step-down (leader term %s)",
  (later) => {
    const leader = new Leader();
    leader.submit(SESSION_OPEN, [], undefined, true);
    leader.next();
    leader.proposals.accepted(1, leader.term, index(100));
    leader.proposals.expire(REQUEST_MS_MAX, leader.term);
    expect(leader.replies).toEqual([]);
    leader.proposals.expire(REQUEST_MS_MAX, later);
    expect(leader.replies).toMatchObject([{ kind: "INDETERMINATE" }]);
  },
);

test("a write that is given up is rerouted whole or fails without effect, and the leader drops its parts", () => {
  const leader = new Leader();
  leader.write(`append key ${VALUE}`);
  leader.commit(3);
  expect(leader.proposals.takeUnproposed().map(({ args }) => args[1]!.length)).toEqual([300]);
  leader.write(`append key ${VALUE}`);
  leader.commit(3);
  const replica = appliedBy(leader);
  const jobs = replica.machine.leaderJobs(
    { env: replica.world.env, clock: { isFarAhead: () => false }, activeExpiry: false } as unknown as JobServices,
    {
      leads: true,
      canSubmit: true,
      get isStaging() {
        return leader.proposals.isStaging;
      },
      submitWrite: ({ spec, args }: InternalRequest) => leader.submit(spec, args),
    },
  );
  leader.proposals.expire(LIMITS.extraMs);
  for (const job of jobs) job.tick(0);
  expect([leader.replies, leader.proposals.commands, stagedRows(replica)]).toEqual([[], 0, 4]);
  leader.proposals.expire(REQUEST_MS_MAX);
  expect(leader.replies).toMatchObject([{ kind: "CLUSTERDOWN" }]);
  for (const job of jobs) job.tick(0);
  leader.commit();
  replica.apply(leader.log);
  expect([stagedRows(replica), replica.read("exists key")]).toEqual([0, "0"]);
});

test.each([
  ["small", "v"],
  ["large", VALUE],
])("a %s write has the leader's memory share, but not at a level that older releases must read", (_, value) => {
  const loggedShareAt = (level: number): number => {
    const leader = new Leader();
    leader.level = level;
    leader.memoryShare = 5;
    leader.write(`append key ${value}`);
    leader.commit();
    const decoder = new EntryDecoder();
    decoder.open(leader.log.all.at(-1)!.data, "the last entry");
    expect(decoder.next()).toBe(true);
    return decoder.command.memoryShare;
  };
  const level = firstLevelOf("logsMemoryShare");
  expect([loggedShareAt(level - 1), loggedShareAt(level)]).toEqual([WHOLE_SHARE, 5]);
});
