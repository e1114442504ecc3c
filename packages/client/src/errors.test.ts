import { expect, test } from "vitest";
import { ClientError } from "./errors.ts";

test("an error with another outcome keeps its code, message, cause, shard and node", () => {
  const context = { cause: new Error("reset"), shard: "0-3276", node: "127.0.0.1:7379" };
  const error = new ClientError("SHERD_CLIENT_LOST", "not-done", "The socket was closed", context);
  const { code, message } = error;
  expect(error.withOutcome("unknown")).toMatchObject({ ...context, code, message, outcome: "unknown" });
});
