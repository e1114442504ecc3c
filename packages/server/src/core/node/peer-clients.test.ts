import { expect, test, vi } from "vitest";
import { nodeId, TICK_MS } from "../base/index.ts";
import { PeerClients, PUBLISH_COUNT_MS_MAX } from "./peer-clients.ts";

const [SELF, PEER] = [nodeId("1".repeat(40)), nodeId("2".repeat(40))];

/** Asks the only peer at the time 0. */
function ask() {
  const clients = new PeerClients({
    self: SELF,
    env: { requestIteration() {}, monotonicMs: () => 0 },
    links: { send() {}, isUp: () => true },
    map: { current: { nodes: new Set([SELF, PEER]) } },
    numbers: { next: () => 1 },
  } as unknown as ConstructorParameters<typeof PeerClients>[0]);
  const done = vi.fn();
  clients.tick(0);
  clients.ask("question", done, undefined, PUBLISH_COUNT_MS_MAX);
  return { clients, done };
}

test("a peer that does not reply in time is silent", () => {
  const { clients, done } = ask();
  for (let nowMs = TICK_MS; nowMs <= PUBLISH_COUNT_MS_MAX; nowMs += TICK_MS) clients.tick(nowMs);
  expect(done.mock.calls).toEqual([[[], new Set([PEER])]]);
});

test("a reply that has waited for a stall of this node still counts", () => {
  const { clients, done } = ask();
  clients.tick(3 * PUBLISH_COUNT_MS_MAX);
  clients.onReply(PEER, { id: 1, body: "answer" });
  expect(done.mock.calls).toEqual([[["answer"], new Set()]]);
});

test("repeated stalls do not make the wait endless", () => {
  const { clients, done } = ask();
  clients.tick(3 * PUBLISH_COUNT_MS_MAX);
  clients.tick(6 * PUBLISH_COUNT_MS_MAX);
  expect(done).toHaveBeenCalledOnce();
});
