import { expect, test } from "vitest";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import { DEFERRED_BYTES_MAX, DeferredAppends } from "./deferred-appends.ts";

const [APPEND, HEARTBEAT] = [3, 8];

function follower(dueIndex: number) {
  const stepped: unknown[] = [];
  const replica = { term: 1, serves: true, unappliedBytes: 1_000 };
  const appends = new DeferredAppends({
    env: { requestIteration() {} },
    raft: { step: (_, message) => void stepped.push(message[2]) },
    log: { last: () => 10, room: { usualBytes: 1_000 } } as unknown as Log,
    catchUp: { dueIndexOf: () => dueIndex },
  });
  const receive = (type: number, id: number, bytes = 3): void => {
    const message = new Uint8Array(bytes);
    message.set([8, type, id]);
    appends.step(replica as Replica, message);
    appends.runIteration();
  };
  return { stepped, replica, receive };
}

test("the appends of a lagging replica wait in order, and within a limit, until it has applied its entries", () => {
  const { stepped, replica, receive } = follower(20);
  receive(APPEND, 1);
  receive(HEARTBEAT, 2);
  receive(APPEND, 3, DEFERRED_BYTES_MAX);
  replica.unappliedBytes = 0;
  receive(APPEND, 4);
  expect(stepped).toEqual([2, 1, 4]);
});

test("a replica whose log is current takes appends at once", () => {
  const { stepped, receive } = follower(10);
  receive(APPEND, 1);
  expect(stepped).toEqual([1]);
});
