import { RespError, type RespValue } from "@sherd/client";
import { expect, test } from "vitest";
import { callsOn, Load } from "./load.ts";

test("clients count and retry the errors of a failover, and no others", async () => {
  const replies: RespValue[] = [new RespError("CLUSTERDOWN no leader"), "OK", new RespError("ERR wrong")];
  const call = callsOn({ call: async () => replies.shift() ?? null });
  const load = new Load(() => {});
  expect(await load.retry(call)).toBe("OK");
  await expect(load.retry(call)).rejects.toThrow("ERR wrong");
  expect(load.tolerated).toEqual({ CLUSTERDOWN: 1 });
});
