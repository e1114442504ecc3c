import { expect, test } from "vitest";
import { type NodeId, nodeId } from "../../base/index.ts";
import type { LinkHealth } from "../../env/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import { LinkEvents } from "./link-events.ts";

const idOf = (name: string): NodeId => nodeId(name.repeat(40));
const DIRECT: LinkHealth = { state: "direct", relay: undefined, roundTripMs: 1, breaks: 0, isUnstable: false };

test("each change of the links is one event, but a start and further flaps are none", () => {
  const nodes = new Map(["b", "c", "d"].map((name) => [idOf(name), { id: idOf(name), name }]));
  const texts: string[] = [];
  let [health, nowMs] = [DIRECT, 0];
  const events = new LinkEvents("a", {
    env: { log: (_, text) => void texts.push(text) },
    map: { current: { nodes } } as unknown as CurrentMap,
    links: { healthOf: (node) => (node === idOf("d") ? DIRECT : health) },
  });
  const after = (change: Partial<LinkHealth>, elapsedMs = 5_000): string[] => {
    health = { ...DIRECT, ...change };
    nowMs += elapsedMs;
    events.tick(nowMs);
    return texts.splice(0);
  };
  expect([...after({ state: "down" }), ...after({})]).toEqual([]);
  expect(after({ state: "down" })).toEqual(["a lost the connection to b, c"]);
  const relayed = { state: "relayed", relay: idOf("d") } as const;
  expect(after(relayed, 2_000)).toEqual([]);
  expect(after(relayed)).toEqual(["a needs a relay to reach b (through d), c (through d)"]);
  expect(after({ isUnstable: true, breaks: 2 })).toEqual(["a keeps losing the connection to b, c"]);
  expect(after({ isUnstable: true, breaks: 3, state: "down" })).toEqual([]);
  for (const breaks of [4, 5]) expect(after({ breaks })).toEqual(["a has a direct connection again to b, c"]);
  expect(after({ breaks: 5 })).toEqual([]);
});
