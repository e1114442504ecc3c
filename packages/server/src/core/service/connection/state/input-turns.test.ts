import { expect, test } from "vitest";
import { InputTurns } from "./input-turns.ts";

const newClient = () => ({ commands: 0, inputBytes: 0, waitsForNode: false });
type Client = ReturnType<typeof newClient>;

/** Three clients are sending long commands while the memory is in demand. */
function setup() {
  const memory = { bytesMax: 100, reservedBytes: 50 };
  const woken: Client[] = [];
  const turns = new InputTurns<Client>(memory, (client) => woken.push(client));
  const clients = [newClient(), newClient(), newClient()] as const;
  const reading = (): boolean[] => clients.map((client) => turns.mayRead(client, true, false));
  const runSecond = (): void => {
    for (let tick = 0; tick < 20; tick += 1) turns.tick();
  };
  expect(reading()).toEqual([true, false, false]);
  return { memory, woken, turns, clients, reading, runSecond };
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
