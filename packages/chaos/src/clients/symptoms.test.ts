import { ClientError } from "@sherd/client";
import type { Cluster } from "ioredis";
import { expect, test } from "vitest";
import { classifyClientError, classifyError } from "./caller.ts";
import { ioredis } from "./ioredis.ts";

const throwing = (error: Error) =>
  ioredis.call({ call: () => Promise.reject(error) } as unknown as Cluster, "key", ["GET", "key"]);

test.each([
  ["Connection is closed.", { anomaly: "connection failure" }],
  ["Reached the max retries per request limit (which is 0).", { anomaly: "connection failure" }],
  ["Command timed out", { anomaly: "timeout" }],
  ["Too many Cluster redirections. Last error: ReplyError: MOVED 1 host:1", { anomaly: "timeout" }],
  ["Too many Cluster redirections. Last error: ReplyError: CLUSTERDOWN no leader", { error: "CLUSTERDOWN no leader" }],
])("ioredis' exception %s needs a cause", async (message, symptom) => {
  expect(await throwing(new Error(message))).toMatchObject({ outcome: "unknown", symptom });
});

test("an error that no fault can cause is a violation at once", async () => {
  const violation = "only expected errors are returned";
  await expect(throwing(new TypeError("Cannot read properties of undefined"))).rejects.toThrow(violation);
  expect(() => classifyError("OOM command not allowed")).toThrow(violation);
  expect(() => classifyClientError(new ClientError("SHERD_CLIENT_BUSY", "not-done", "full"))).toThrow(violation);
});

test("a connection that the test has closed itself needs no cause", () => {
  const symptomOf = (code: ClientError["code"]) =>
    classifyClientError(new ClientError(code, "unknown", "gone")).symptom;
  expect(symptomOf("SHERD_CLIENT_CLOSED")).toBeUndefined();
  expect(symptomOf("SHERD_CLIENT_LOST")).toEqual({ anomaly: "connection failure" });
});
