import { expect, test } from "vitest";
import { type NodeId, nodeId, PEER_FRAME_BYTES_TARGET } from "../base/index.ts";
import type { PeerLinks } from "../env/index.ts";
import type { ClusterMap } from "../replication/cluster/index.ts";
import { Broadcast, PUBLISHED_QUEUE_BYTES_MAX } from "./broadcast.ts";

const [SELF, FIRST, SECOND] = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId, NodeId];

interface Sent {
  readonly to: NodeId;
  readonly message: Uint8Array;
  readonly queuedBytesMax: number | undefined;
}

function broadcastOf(nodes: readonly NodeId[]): { broadcast: Broadcast; sent: Sent[]; counts: Record<string, number> } {
  const sent: Sent[] = [];
  const counts = { flushes: 0, passes: 0 };
  const links: Pick<PeerLinks, "send" | "writeQueued"> = {
    send: (to, message, queuedBytesMax) => void sent.push({ to, message: message.slice(), queuedBytesMax }),
    writeQueued: () => void (counts.flushes += 1),
  };
  const map = { current: { nodes: new Map(nodes.map((node) => [node, {}])) } as unknown as ClusterMap };
  const requestIteration = (): void => void (counts.passes += 1);
  return { broadcast: new Broadcast({ self: SELF, env: { requestIteration }, links, map }), sent, counts };
}

test("a message is queued for all other nodes, within the limit of each link, and sent in the next iteration", () => {
  const { broadcast, sent, counts } = broadcastOf([FIRST, SELF, SECOND]);
  broadcast.send(new Uint8Array(3));
  const message = new Uint8Array(3);
  expect(sent).toEqual([FIRST, SECOND].map((to) => ({ to, message, queuedBytesMax: PUBLISHED_QUEUE_BYTES_MAX })));
  expect(counts).toEqual({ flushes: 0, passes: 1 });
});

test("a burst of messages is flushed early, so that the links do not appear full", () => {
  const { broadcast, counts } = broadcastOf([FIRST]);
  for (let n = 0; n < 8; n += 1) broadcast.send(new Uint8Array(PEER_FRAME_BYTES_TARGET / 4));
  expect(counts["flushes"]).toBe(2);
});

test("a single node sends nothing", () => {
  const { broadcast, sent, counts } = broadcastOf([SELF]);
  broadcast.send(new Uint8Array(3));
  expect([sent, counts]).toEqual([[], { flushes: 0, passes: 0 }]);
});
