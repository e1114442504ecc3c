import { expect, onTestFinished, test, vi } from "vitest";
import { startNode } from "./compose.ts";
import type { JoinState } from "./node-config.ts";
import { freePort, HOST, OneNode } from "./testing/one-node.ts";

test("an empty node that the running cluster refuses loses its permit to bootstrap", async () => {
  const [first, wiped] = [await OneNode.create(), await OneNode.create()];
  for (const one of [first, wiped]) onTestFinished(() => one.dispose());
  const peerPort = await freePort();
  const node = await startNode(first.config({ peerPort }));
  onTestFinished(() => node.close());
  await node.ready;
  const config = wiped.config({ peerPort: await freePort() });
  const joinState: JoinState = {
    plan: { cluster: config.clusterId, node: config.nodeId },
    token: undefined,
    begun: () => undefined,
    begunAdvice: "",
    onNoCluster: () => expect.unreachable(),
    otherPlans: () => [],
    onOperatorNeeded: () => false,
    removePermit: vi.fn(),
    recordPlan: () => expect.unreachable(),
    recordAdmission: () => expect.unreachable(),
  };
  const start = startNode({ ...config, seeds: [`${HOST}:${peerPort}`], joinState });
  await expect(start).rejects.toThrow("SHERD_DATA_EMPTIED");
  expect(joinState.removePermit).toHaveBeenCalled();
});
