import { Socket } from "node:net";
import { setImmediate } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { ClientSocket } from "../../core/service/connection/index.ts";
import { RespSockets } from "./server.ts";
import { SOCKETS_PER_TURN } from "./socket-work.ts";

const CROWD = 4 * SOCKETS_PER_TURN;

/** The sockets are not connected, so the test decides which events a turn of the loop has. */
function crowd() {
  const events: string[] = [];
  const clients: ClientSocket[] = [];
  const open = (client: ClientSocket) => {
    const id = clients.push(client) - 1;
    return {
      onData: (chunk: Uint8Array) => void events.push(`${id} data ${chunk.length}`),
      onEnd: () => void events.push(`${id} end`),
      onClose: () => void events.push(`${id} close`),
      onDrain: () => {},
    };
  };
  const port = new RespSockets({ open, rejected: 0, settings: { tcpKeepaliveSeconds: 0 } }, false);
  const sockets = Array.from({ length: CROWD }, () => new Socket());
  for (const socket of sockets) port.accept(socket);
  const receive = (id: number, bytes: number): void => void sockets[id]?.emit("data", Buffer.alloc(bytes));
  return { events, clients, sockets, receive };
}

test("the input of a crowd is spread over several turns, and a later client does not wait for it", async () => {
  const { events, sockets, receive } = crowd();
  for (const id of sockets.keys()) receive(id, 1);
  expect(events.length).toBe(SOCKETS_PER_TURN);
  await setImmediate();
  expect(events.length).toBe(2 * SOCKETS_PER_TURN);
  receive(0, 2);
  expect(events.pop()).toBe("0 data 2");
  await setImmediate();
  await setImmediate();
  expect(events).toEqual(sockets.map((_, id) => `${id} data 1`));
});

test("a socket's waiting input comes before its later events, and neither a large chunk nor an end waits", () => {
  const { events, sockets, receive } = crowd();
  for (const id of sockets.keys()) receive(id, 1);
  events.length = 0;
  receive(1_000, 2);
  receive(1_000, 10_000);
  sockets[1_001]?.emit("end");
  sockets[1_002]?.emit("close");
  expect(events.join()).toBe("1000 data 1,1000 data 2,1000 data 10000,1001 data 1,1001 end,1002 data 1,1002 close");
});

test("the sockets of a crowd are closed over several turns", async () => {
  const { clients, sockets } = crowd();
  const ends = sockets.map((socket) => vi.spyOn(socket, "end").mockReturnThis());
  const ended = (): number => ends.filter(({ mock }) => mock.calls.length === 1).length;
  for (const client of clients) client.close();
  for (let turn = 1; turn <= 4; turn += 1, await setImmediate()) expect(ended()).toBe(turn * SOCKETS_PER_TURN);
});
