/** These are the two short cases of the long suite `network`, without its limits on their times. */
import { test } from "vitest";
import { runScenario } from "../harness/network/run.ts";

test("the other nodes serve everything while one node's peer port is closed", async (context) => {
  await runScenario(context, "closedPeerPort");
});

test("all nodes serve everything while two of them cannot talk", async (context) => {
  await runScenario(context, "brokenLink");
});
