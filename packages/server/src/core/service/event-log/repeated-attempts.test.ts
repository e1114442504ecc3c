import { expect, test } from "vitest";
import { utf8Bytes } from "../../base/index.ts";
import { array, commandByName, INDETERMINATE, OK, type Reply } from "../../execution/commands/index.ts";
import { CommandEvents, TransactionEvents } from "./command-events.ts";
import { EventLog } from "./event-log.ts";
import { withoutRepeatedAttempts } from "./repeated-attempts.ts";

type Attempt = readonly [node: number, sequence: number | undefined, reply?: Reply];

/** Returns the node, the outcome and the count of each event that remains. */
function listed(attempts: readonly Attempt[]): string[] {
  let nowMs = 0;
  const env = { log: () => {}, wallMs: () => nowMs, monotonicMs: () => nowMs };
  const logs = [0, 1, 2].map(() => new EventLog(env, [], () => {}));
  const sender = { user: { name: "ann" }, socket: { remoteAddress: "127.0.0.1:5" }, database: 0 };
  const transaction = new TransactionEvents();
  transaction.add(commandByName(utf8Bytes("ft.create"))!, [utf8Bytes("notes")], 0, 0);
  for (const [node, sequence, reply = array([OK])] of attempts) {
    nowMs += 1;
    const events = new CommandEvents({ recordEvent: (event) => logs[node]!.record(event) });
    events.onCoordinatorReply(
      sender,
      reply,
      transaction,
      sequence === undefined ? undefined : { session: 7, sequence },
    );
  }
  const all = logs.flatMap((log, node) => log.latest(10).map((event) => ({ ...event, node })));
  return withoutRepeatedAttempts(all).map(({ node, outcome, count }) => `${node} ${outcome} ${count}`);
}

test.each<[string, Attempt[], string[]]>([
  [
    "a write through three nodes",
    [
      [1, 1],
      [0, 1],
      [2, 1],
    ],
    ["1 done 1"],
  ],
  [
    "a write that is repeated on one node",
    [
      [0, 1],
      [0, 1],
    ],
    ["0 done 1"],
  ],
  [
    "a write whose outcome was unknown at first",
    [
      [0, 1, INDETERMINATE],
      [1, 1],
    ],
    ["1 done 1"],
  ],
  [
    "equal writes, of which one is repeated",
    [
      [0, 1],
      [0, 2],
      [1, 1],
      [1, 3],
    ],
    ["0 done 2", "1 done 1"],
  ],
  [
    "writes without numbers",
    [
      [0, undefined],
      [0, undefined],
      [1, undefined],
    ],
    ["0 done 2", "1 done 1"],
  ],
])("the events count each write once: %s", (_, attempts, expected) => expect(listed(attempts)).toEqual(expected));
