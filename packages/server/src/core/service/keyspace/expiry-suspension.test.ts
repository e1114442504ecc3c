import { expect, test, vi } from "vitest";
import { world } from "../connection/testing/world.ts";

test.for([
  [8, true],
  [3, false],
] as const)(
  "level %i in force decides on suspending expiry before the directory records it",
  ([inForce, isAccepted]) => {
    const { client, node } = world({ coordinator: true });
    const status = node.inspect();
    vi.spyOn(node, "inspect").mockReturnValue({ ...status, levels: { ...status.levels, minPeerLevel: 1, inForce } });
    expect(JSON.stringify(client.ask("SHERD.EXPIRY", "SUSPEND")).includes("SHERD_LEVEL_NOT_YET")).toBe(!isAccepted);
    expect(node.coordinated.size).toBe(isAccepted ? 1 : 0);
  },
);
