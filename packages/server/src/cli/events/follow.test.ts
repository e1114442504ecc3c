import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { register } from "../events.ts";
import { runCli } from "../testing/run-cli.ts";

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const list = (...items: string[]): string => `*${items.length}\r\n${items.join("")}`;

/** Follows a fake node that gives these replies, and then denies the command. */
async function followReplies(...replies: string[]) {
  const server = createServer((socket) =>
    socket.on("data", (bytes) =>
      socket.write(bytes.includes("SHERD.EVENTS") ? (replies.shift() ?? "-NOPERM no\r\n") : "+PONG\r\n"),
    ),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return runCli(register, ["events", "--follow", "--json", `--port=${(server.address() as AddressInfo).port}`]);
}

test("a gap is a line of its own, and a denial ends the command", async () => {
  const event = list(
    ...["node", "a", "kind", "users", "id", "x-1", "gap"].map(bulk),
    ":1\r\n",
    bulk("since"),
    ":0\r\n",
  );
  const { code, out, err } = await followReplies(
    list(bulk("events"), list(event), bulk("missing"), list(), bulk("cursor"), bulk("next")),
  );
  expect(out.match(/(?<="kind":")\w+/g)).toEqual(["gap", "users"]);
  expect([code, err]).toEqual([2, expect.stringMatching(/Gap: a has dropped events of the kind users.*NOPERM/s)]);
});

test("a node of 0.10.0 cannot be followed, and the message says so", async () => {
  expect(await followReplies("-ERR syntax error\r\n")).toMatchObject({
    code: 2,
    err: expect.stringContaining("0.11.0"),
  });
});
