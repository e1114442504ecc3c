import { expect, test } from "vitest";
import { clientRowsOf } from "./clients.ts";

const lane = (name: string, commands: number, idleMs: number) => ({
  address: `10.0.0.1:${name.length}`,
  name,
  user: "app",
  commands,
  idleMs,
  lastCommand: "get",
});
const home = (name: string) => ({ ...lane(name, 2, 50_000), id: 1, library: "", ageMs: 60_000, lastCommand: "hello" });

test("the commands of lanes are credited to their clients, on whichever node those are connected", () => {
  const laneClients = [lane("shop", 100, 20_000), lane("unlisted", 7, 0), lane("gone", 900, 20_000)];
  const rows = clientRowsOf([
    { node: "a", report: { count: 2, rows: [home("new"), home("shop")], laneClients } },
    { node: "b", report: { count: 0, rows: [], laneClients: [...laneClients, lane("new", 500, 70_000)] } },
    { node: "older", report: { count: 0, rows: [] } },
  ]);
  expect(rows).toMatchObject([
    { name: "shop", node: "a", commands: 202, idleMs: 20_000, lastCommand: "get" },
    { name: "unlisted", commands: 14, ageMs: undefined },
    { name: "new", commands: 2, lastCommand: "hello" },
  ]);
});
