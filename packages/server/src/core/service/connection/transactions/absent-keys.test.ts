/** EXEC asks again about the watched keys that were absent. */
import { expect, test } from "vitest";
import { array, integer, transactions } from "../../../execution/commands/index.ts";
import type { Client } from "../state/index.ts";
import { world } from "../testing/world.ts";

const TRANSACTION = [["MULTI"], ["SET", "{k}a", "1"], ["EXEC"]];

test.each([
  ["nothing has changed", [0, 0, 0, 7], ["OK"]],
  ["a key has existed", [0, 0, 0, 8], null],
  ["a key exists, while the other has stayed absent", [9, 0, 0, 7], null],
  ["a slot has moved", [0, 0, 0, 7, 1], null],
])("EXEC after WATCH of two absent keys, if %s", (_, second, expected) => {
  const { node, client } = world();
  const replies = [[0, 0, 0, 7], second];
  node.reply = ({ spec }) => (spec === transactions.watch ? array(replies.shift()!.map(integer)) : undefined);
  client.ask("WATCH", "{k}a", "{k}b");
  expect(TRANSACTION.map((command) => client.ask(...command)).at(-1)).toEqual(expected);
});

test("after READONLY the replica that has answered WATCH is asked again, because the leader has other records", () => {
  const { node, client } = world();
  node.reply = ({ spec, allowStale }) =>
    spec === transactions.watch ? array([0, 0, allowStale ? 5 : 7].map(integer)) : undefined;
  client.ask("READONLY");
  client.ask("WATCH", "{k}a");
  expect(TRANSACTION.map((command) => client.ask(...command)).at(-1)).toEqual(["OK"]);
});

test("EXEC is answered if the node discards the transaction during the second read", () => {
  const { node, client } = world({ manual: true });
  node.reply = () => array([0, 0, 7].map(integer));
  client.pipeline(["WATCH", "k"], ...TRANSACTION);
  node.answerAll();
  node.iterate();
  node.iterate();
  expect(node.executed).toEqual(["watch", "watch"]);
  (client.connection as unknown as Client).transaction?.evict();
  node.answerAll();
  node.iterate();
  expect(client.take().at(-1)).toMatch(/^-EXECABORT/);
});
