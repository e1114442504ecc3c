import { ClientError, RespError, type RespValue } from "@sherd/client";
import { expect, test } from "vitest";
import { editNameOf, failingIfInDoubt } from "./map-edits.ts";
import { Retrier } from "./retrier.ts";

test.each([
  ["ACL SETUSER eve on", "ACL SETUSER"],
  ["ACL DELUSER eve", "ACL DELUSER"],
  ["CONFIG SET timeout 5", "CONFIG SET"],
  ["CONFIG SET read-only no", undefined],
  ["CONFIG GET timeout", undefined],
  ["ACL LIST", undefined],
])("%s counts as %s", (command, name) => {
  expect(editNameOf(command.split(" "))).toBe(name);
});

test.each([
  { first: new RespError("CLUSTERDOWN no leader"), attempts: 2 },
  { first: new ClientError("SHERD_CLIENT_LOST", "not-done", "lost"), attempts: 2 },
  { first: new RespError("INDETERMINATE not confirmed"), attempts: 1 },
  { first: new ClientError("SHERD_CLIENT_LOST", "unknown", "lost"), attempts: 1 },
])("an edit is repeated only if it had no effect: $first.message, $attempts", async ({ first, attempts }) => {
  let sent = 0;
  const send = (): Promise<RespValue> => {
    sent += 1;
    if (sent > 1) return Promise.resolve("OK");
    return first instanceof RespError ? Promise.resolve(first) : Promise.reject(first);
  };
  const retrier = new Retrier("the target", { timeoutMs: 10_000, notify: () => {} });
  const result = await retrier.run(() => failingIfInDoubt(send(), "ACL SETUSER")).catch(String);
  expect([sent, result]).toEqual([attempts, attempts === 2 ? "OK" : expect.stringContaining("may or may not")]);
});
