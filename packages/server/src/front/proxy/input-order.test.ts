import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { InputOrder } from "./input-order.ts";

test("a client's last write and its close precede what another client has sent afterwards", async () => {
  const order = new InputOrder();
  const events: string[] = [];
  const server = createServer((socket) => {
    const onData = (chunk: Uint8Array) => void events.push(Buffer.from(chunk).toString());
    const client = order.wrap({ onData, onDrain() {}, onEnd: () => void events.push("end"), onClose() {} });
    socket.on("data", client.onData).on("end", client.onEnd);
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const open = async () => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    await Promise.all([once(socket, "connect"), once(server, "connection")]);
    return socket;
  };
  const later = await open();
  const leaving = await open();
  leaving.write("old");
  leaving.destroy();
  later.write("new");
  await expect.poll(() => events).toHaveLength(3);
  expect(events).toEqual(["old", "end", "new"]);
});

test("input waits for the first events of a new connection, but not for a flood of them", async () => {
  const order = new InputOrder();
  const events: string[] = [];
  const accept = (name: string) =>
    order.wrap({ onData: () => void events.push(name), onDrain() {}, onEnd() {}, onClose() {} });
  const later = accept("later");
  await setImmediate();
  const leaving = accept("leaving");
  for (const event of [later.onData, leaving.onData, leaving.onEnd]) {
    event(new Uint8Array(1));
    await setImmediate();
  }
  await setImmediate();
  expect(events.splice(0)).toEqual(["leaving", "later"]);
  later.onData(new Uint8Array(1));
  for (let turn = 0; turn < 7; turn += 1) await setImmediate(accept("flood"));
  expect(events).toEqual(["later"]);
});
