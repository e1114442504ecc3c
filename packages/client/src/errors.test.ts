import { expect, test } from "vitest";
import { errorFromReply } from "./call-errors.ts";
import { connect } from "./connect.ts";
import { ClientError } from "./errors.ts";
import { RespError } from "./protocol/index.ts";
import { FakeServer } from "./testing/fake-server.ts";

test("an error with another outcome keeps its code, message, cause, shard and node", () => {
  const context = { cause: new Error("reset"), shard: "0-3276", node: "127.0.0.1:7379" };
  const error = new ClientError("SHERD_CLIENT_LOST", "not-done", "The socket was closed", context);
  const { code, message } = error;
  expect(error.withOutcome("unknown")).toMatchObject({ ...context, code, message, outcome: "unknown" });
});

test("the advice for a long key differs from that for a large value", () => {
  const messageFor = (what: string): string =>
    errorFromReply(new RespError(`ERR ${what} is 20000 bytes long; at most 16384 are allowed`)).message;
  expect(messageFor("key")).toMatch(/^SHERD_CLIENT_TOO_LARGE: .* Use a shorter key\.$/);
  expect(messageFor("value")).toContain("less data per call");
});

test.each([
  ["ERR DB index is out of range", "Check the database number, which must be from 0 to 15."],
  ["WRONGPASS invalid username-password pair", "Check the username and the password."],
])("a handshake that fails with %s gives one code and advice on the cause", async (reply, advice) => {
  const server = await FakeServer.start(() => `-${reply}\r\n`);
  const address = `127.0.0.1:${server.port}`;
  const error = await connect(`sherd://:secret@${address}/99`).catch((error: unknown) => error);
  await server.stop();
  expect(error).toMatchObject({ message: `SHERD_CLIENT_NO_SLOTS: ${address}: ${reply}. ${advice}` });
});
