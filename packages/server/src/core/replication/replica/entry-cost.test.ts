import { expect, test } from "vitest";
import {
  ENTRY_COST_MAX,
  INFLIGHT_COST_MAX,
  index,
  LEVEL_NEWEST,
  latin1,
  latin1Bytes,
  ROW_VALUE_BYTES_MAX,
  slot,
} from "../../base/index.ts";
import { type CommandSpec, commandByName, TransactionEncoder, transactions } from "../../execution/commands/index.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../raft/index.ts";
import type { Proposal } from "./proposal-builder.ts";
import { Proposals } from "./proposals.ts";
import type { Request } from "./types.ts";

const TERM = BOOTSTRAP.term;
const CLOCKS = { monotonicMs: () => 1, timeMs: () => 1 };

type Write = Pick<Request, "spec" | "args">;

function write(line: string): Write {
  const [name = "", ...texts] = line.split(" ");
  return { spec: commandByName(latin1Bytes(name)) as CommandSpec, args: texts.map(latin1Bytes) };
}

function exec(...lines: string[]): Write {
  const encoder = new TransactionEncoder();
  for (const { spec, args } of lines.map(write)) encoder.add(spec.opcode, args);
  return { spec: transactions.grow, args: [encoder.finish([])] };
}

/** A leader's writes, with a log that commits when the test says so. */
class Leader {
  readonly proposals: Proposals;
  readonly log: Entry[] = [];
  #last = 0;

  constructor(lengths: Readonly<Record<string, number>> = {}) {
    this.proposals = new Proposals((_, key) => lengths[latin1(key)] ?? 0);
  }

  gather({ spec, args }: Write, times = 1): void {
    const request: Request = { spec, args, slot: slot(3), redirect: false, allowStale: false, complete: () => {} };
    for (let n = 0; n < times; n += 1) this.proposals.add(request, args, CLOCKS, LEVEL_NEWEST, false, false);
  }

  propose(): void {
    while (this.proposals.canPropose(TERM)) {
      const id = ++this.#last;
      this.log.push({
        index: index(id),
        term: TERM,
        kind: EntryKind.normal,
        data: this.proposals.next(id, TERM, CLOCKS),
      });
      this.proposals.accepted(id, TERM, index(id));
    }
  }

  apply(): Proposal {
    const { own } = this.proposals.matchCommitted(this.log.shift() as Entry);
    this.proposals.onEntryApplied();
    return own as Proposal;
  }

  /** Proposes and applies all waiting writes. */
  finish(): Proposal[] {
    const applied: Proposal[] = [];
    for (this.propose(); this.log.length > 0; this.propose()) applied.push(this.apply());
    return applied;
  }
}

test("a value counts as longer by the writes in flight, until those are applied", () => {
  const leader = new Leader();
  leader.gather(write(`set k ${"x".repeat(100_000)}`));
  leader.gather(write("append k x"));
  expect(leader.finish().at(-1)?.cost).toBeGreaterThan(100_000);
  leader.gather(write("append k x"));
  expect(leader.finish()[0]?.cost).toBeLessThan(1_000);
});

test("a transaction's estimate includes the values that its commands create for each other", () => {
  const leader = new Leader({ long: 1_000_000 });
  leader.gather(exec("copy long short", ...Array.from({ length: 50 }, () => "bitcount short")));
  expect(leader.finish()[0]?.cost).toBeGreaterThan(50_000_000);
});

test("a leader with a backlog of work stops proposing until it has applied some of it", () => {
  const leader = new Leader({ k: ROW_VALUE_BYTES_MAX });
  leader.gather(write("append k x"), (4 * INFLIGHT_COST_MAX) / ROW_VALUE_BYTES_MAX);
  const entries = INFLIGHT_COST_MAX / ENTRY_COST_MAX;
  leader.propose();
  expect(leader.log).toHaveLength(entries);
  expect(leader.apply().requests).toHaveLength(ENTRY_COST_MAX / ROW_VALUE_BYTES_MAX);
  leader.propose();
  expect(leader.log).toHaveLength(entries);
  expect(leader.finish()).toHaveLength(4 * entries - 1);
});

test("ordinary transactions share an entry", () => {
  const leader = new Leader({ s: 50, n: 1, l: 4 });
  leader.gather(exec(`set s ${"v".repeat(50)}`, "incr n", "append l more", "get s", "expire s 100"), 200);
  expect(leader.finish().map(({ requests }) => requests.length)).toEqual([200]);
});
