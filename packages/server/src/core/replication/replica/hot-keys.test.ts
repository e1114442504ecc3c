import { textSlot } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { slot, utf8Bytes, withDatabaseNumber } from "../../base/index.ts";
import { SlotLoad } from "./slot-load.ts";

function run(load: SlotLoad, key: string, database = 0, before: readonly string[] = []): void {
  const request = { spec: { name: "get", opcode: 1 }, slot: withDatabaseNumber(database, slot(textSlot(key))) };
  load.countRequest(request, [...before, key].map(utf8Bytes));
}

test("hot keys and their rates are found among very many cold ones", () => {
  const load = new SlotLoad();
  load.hotKeys(1, 0);
  for (let at = 0; at < 100_000; at += 1) {
    run(load, at % 7 === 0 ? "hot" : at % 31 === 0 ? "warm" : `cold:${at}`, 3);
  }
  const [hot, warm] = load.hotKeys(2, 2_000);
  expect([hot, warm]).toMatchObject([{ key: "hot", database: 3, slot: textSlot("hot") }, { key: "warm" }]);
  expect((hot?.commandsPerSecond as number) / (100_000 / 7 / 2)).toBeCloseTo(1, 0.7);
});

test("keys are counted only while someone asks, also those of scripts, and are forgotten after two windows", () => {
  const load = new SlotLoad();
  run(load, "before");
  expect(load.hotKeys(5, 0)).toEqual([]);
  run(load, "key", 0, ["return 1", "1"]);
  expect(load.hotKeys(5, 5_000)).toMatchObject([{ key: "key", commandsPerSecond: 0.2 }]);
  expect(load.hotKeys(5, 10_000)).toEqual([]);
  load.tick(25_000);
  run(load, "after");
  expect(load.hotKeys(5, 25_000)).toEqual([]);
});
