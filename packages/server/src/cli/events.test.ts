import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { register } from "./events.ts";
import { runCli } from "./testing/run-cli.ts";

type Value = string | number | readonly Value[];

function encode(value: Value): string {
  if (typeof value === "number") return `:${value}\r\n`;
  if (typeof value === "string") return `$${value.length}\r\n${value}\r\n`;
  return `*${value.length}\r\n${value.map(encode).join("")}`;
}

/** Starts a fake node that has one event from each of the given nodes, at the given time. */
async function serve(times: Record<string, number>, missing: readonly string[]): Promise<string> {
  const events = Object.entries(times).map(([node, time]) => ["time", time, "node", node]);
  const server = createServer((socket) =>
    socket.on("data", (bytes) =>
      socket.write(bytes.includes("SHERD.EVENTS") ? encode(["events", events, "missing", missing]) : "+PONG\r\n"),
    ),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("the events that the first node cannot collect come from the other nodes of the URL, each once", async () => {
  const nodes = [await serve({ a: 3, b: 2, c: 0 }, ["c", "d"]), await serve({ c: 4, b: 2, d: 1 }, ["a"])];
  const { code, out, err } = await runCli(register, ["events", "--json", "--url", `sherd://${nodes.join(",")}`]);
  expect([code, err, out.match(/(?<="node":")\w/g)]).toEqual([0, "", ["c", "a", "b", "d"]]);
});
