import { expect, test } from "vitest";
import { InputTurns } from "./input-turns.ts";

const newClient = () => ({ commands: 0, inputBytes: 0, waitsForNode: false });
type Client = ReturnType<typeof newClient>;

/** Three clients are sending long commands while the memory is in demand. */
function setup() {
  const memory = { bytesMax: 100, reservedBytes: 50 };
  const woken: Client[] = [];
  const node = { overloadBytes: 0 };
  const turns = new InputTurns<Client>(memory, node, (client) => woken.push(client));
  const clients = [newClient(), newClient(), newClient()] as const;
  const reading = (): boolean[] => clients.map((client) => turns.mayRead(client, true, false));
  const runSecond = (): void => {
    for (let tick = 0; tick < 20; tick += 1) turns.tick();
  };
  expect(reading()).toEqual([true, false, false]);
  return { memory, node, woken, turns, clients, reading, runSecond };
}

test("a turn lasts until its command has started, and then the client queues again", () => {
  const { turns, clients, woken, reading } = setup();
  clients[0].commands += 1;
  turns.mayRead(clients[0], false, true);
  expect(woken).toEqual([]);
  expect(reading()).toEqual([false, true, false]);
  expect(woken[0]).toBe(clients[1]);
  turns.leave(clients[1]);
  expect(reading()).toEqual([false, false, true]);
});

test("short commands never wait, and long ones only while the memory is in demand", () => {
  const { turns, memory, woken, reading } = setup();
  expect(turns.mayRead(newClient(), false, false)).toBe(true);
  memory.reservedBytes = 25;
  turns.tick();
  expect(woken).toHaveLength(2);
  expect(reading()).toEqual([true, true, true]);
});

test("no turn begins while started commands pile up", () => {
  const { turns, memory, node, clients, woken, runSecond } = setup();
  memory.reservedBytes = 0;
  node.overloadBytes = 26;
  turns.leave(clients[0]);
  runSecond();
  expect([woken, turns.mayRead(clients[1], true, false)]).toEqual([[], false]);
  memory.reservedBytes = 50;
  node.overloadBytes = 0;
  turns.tick();
  expect(woken).toHaveLength(1);
  expect(woken[0]).toBe(clients[1]);
});

test("only a client that stops sending loses its sole turn", () => {
  const { clients, reading, runSecond } = setup();
  clients[0].inputBytes += 1 << 20;
  runSecond();
  clients[0].waitsForNode = true;
  runSecond();
  expect(reading()).toEqual([true, false, false]);
  clients[0].waitsForNode = false;
  runSecond();
  expect(reading()).toEqual([true, true, false]);
});

test("a client that has stopped sending delays the others only once", () => {
  const { turns, clients, runSecond } = setup();
  runSecond();
  turns.leave(clients[1]);
  turns.leave(clients[2]);
  expect(turns.mayRead(newClient(), true, false)).toBe(true);
});
