import { expect, test } from "vitest";
import type { RespConnection } from "./connection.ts";
import type { Router } from "./routing/index.ts";
import { WaitedNodes } from "./waited-nodes.ts";

test("an idle connection goes to one command, and only if it is usable and leads to that command's node", () => {
  const nodes = new WaitedNodes({} as Router);
  const node = { host: "127.0.0.1", port: 1 };
  const idle = [{ port: 2 }, { usable: false }, {}].map(
    (fields) => ({ ...node, usable: true, destroy: () => undefined, ...fields }) as unknown as RespConnection,
  );
  for (const connection of idle) nodes.keepIdle(connection);
  expect(nodes.takeIdle(node)).toBe(idle[2]);
  expect(nodes.takeIdle(node)).toBeUndefined();
});
