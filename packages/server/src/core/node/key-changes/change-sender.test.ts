import { expect, test } from "vitest";
import { latin1, latin1Bytes, nodeId } from "../../base/index.ts";
import { NO_WRITER } from "../../execution/state-machine/index.ts";
import { ChangeSender } from "./change-sender.ts";
import { QUEUED_BYTES_MAX } from "./limits.ts";

test("too many changed keys invalidate all keys, and later ones are named again", () => {
  const batches: unknown[] = [];
  const sender = new ChangeSender({
    env: { monotonicMs: () => 0, latin1, requestIteration() {} },
    replicas: new Map(),
    numbers: { next: () => 1 },
    send: (_to, message) => void ("batch" in message && batches.push(message.batch)),
  });
  sender.onPoll(nodeId("a".repeat(40)), 0);
  for (let bytes = 0; bytes <= QUEUED_BYTES_MAX; bytes += 1_000)
    sender.changed(0, latin1Bytes(String(bytes).padEnd(1_000)), NO_WRITER);
  sender.endIteration();
  sender.changed(0, latin1Bytes("key"), NO_WRITER);
  sender.changed(2, latin1Bytes("key"), NO_WRITER);
  sender.endIteration();
  expect(batches).toMatchObject([
    { isAllChanged: true, keys: [] },
    { isAllChanged: false, keys: [["key", NO_WRITER, 0b101]] },
  ]);
});
