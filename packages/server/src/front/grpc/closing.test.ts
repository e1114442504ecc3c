import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "../index.ts";

describe.each<[string, (socket: Socket) => unknown]>([
  ["left", (socket) => socket.destroy()],
  ["reset its connection", (socket) => socket.resetAndDestroy()],
  ["spoken another protocol", (socket) => socket.end("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")],
])("after a client has %s", (_, leave) => {
  test.each([0, 1, 2, 3])("the port closes %i turns of the event loop later", async (turns) => {
    const front = await startGrpc(new FakeNode(), { host: "127.0.0.1", port: 0 });
    const socket = connect(front.port, front.host).on("error", () => socket.destroy());
    await once(socket, "data");
    leave(socket);
    for (let turn = 0; turn < turns; turn += 1) await setImmediate();
    await expect(front.close()).resolves.toBeUndefined();
  });
});
