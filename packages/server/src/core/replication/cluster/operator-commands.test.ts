import { expect, test } from "vitest";
import { bootCounter, clusterId, NODES_MAX, nodeId } from "../../base/index.ts";
import { emptyMap } from "./map.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { admitNode } from "./operator-commands.ts";
import type { NodeInfo } from "./types.ts";

const info = (number: number): NodeInfo => ({
  id: nodeId(`${number}`.padStart(40, "a")),
  name: `n${number}`,
  addresses: { host: `h${number}`, peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 },
  bootCounter: bootCounter(1),
  directory: undefined,
});

function admitTo(members: number): string | undefined {
  const nodes = new Map(Array.from({ length: members }, (_, at) => [info(at).id, info(at)]));
  const draft = new MembershipDraft({ ...emptyMap(clusterId("c".repeat(40))), nodes });
  return admitNode(draft, info(members), { certified: true, tokenHash: undefined, nowMs: 0 });
}

test("a node beyond the limit is refused, because no member could run with such a map", () => {
  expect(admitTo(NODES_MAX - 1)).toBeUndefined();
  expect(admitTo(NODES_MAX)).toContain(`already has ${NODES_MAX} nodes`);
});
