/** FT.CURSOR on other nodes than the one that has the cursor. */

import { expect, test, vi } from "vitest";
import { type Seen, showReply } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import { CREATE, SearchScenario } from "../testing/search-scenario.ts";

const NOT_FOUND = /Cursor not found/;

type Page = readonly [rows: readonly Seen[], id: number];

function start(documents = 9) {
  const run = new SearchScenario({ cluster: { nodes: 3 } });
  const [holder, second, third] = run.cluster.hosts as [SimHost, SimHost, SimHost];
  run.ask(CREATE);
  run.fill(documents);
  const last = (host: SimHost, ...lines: string[]): Seen => run.post(lines, host).wait().at(-1) as Seen;
  const open = (steps = "LOAD 1 n SORTBY 1 @n"): number =>
    (last(holder, `FT.AGGREGATE i * ${steps} WITHCURSOR COUNT 1`) as Page)[1];
  const ask = (host: SimHost, ...lines: string[]): string => showReply(last(host, ...lines));
  return { run, holder, second, third, last, open, ask, peerClients: holder.node!.components.peerClients };
}

test("every node reads and deletes a cursor, also in a pipeline", () => {
  const { run, holder, second, third, last, open, ask } = start();
  const id = open();
  const read = `FT.CURSOR READ i ${id}`;
  const pageOf = (...numbers: number[]): unknown => [[9, ...numbers.map((n) => ["n", `${n}`])], id];
  expect([second, holder, third].map((host) => last(host, read))).toEqual([pageOf(1), pageOf(2), pageOf(3)]);
  expect(run.post([`${read} COUNT 2`, "PING", read], second).wait()).toEqual([pageOf(4, 5), "PONG", pageOf(6, 7)]);
  for (const line of [`FT.CURSOR READ j ${id}`, `FT.CURSOR READ i ${id + 1}`, "FT.CURSOR READ i 1"])
    expect(ask(third, line)).toMatch(NOT_FOUND);
  expect(last(third, read)).toEqual([[9, ["n", "8"]], 0]);
  expect(ask(second, read)).toMatch(NOT_FOUND);
  const remove = `FT.CURSOR DEL i ${open()}`;
  expect([last(second, remove), ask(third, remove)]).toEqual(["OK", expect.stringContaining("Cursor does not exist")]);
});

test("many connections share a cursor, and get each row once", () => {
  const { run, second, open } = start();
  const read = `FT.CURSOR READ i ${open()}`;
  const posts = Array.from({ length: 8 }, () => run.post([read], second));
  const numbers = posts.map(({ wait }) => ((wait()[0] as Page)[0][1] as string[])[1]);
  expect(numbers.sort().join("")).toBe("12345678");
});

test("bytes and lists arrive unchanged, and a large row stays in the cursor", () => {
  const { run, holder, second, last, open, ask } = start(3);
  const bytes = String.fromCharCode(...Array.from({ length: 256 }, (_, byte) => byte));
  run.ask(["HSET", "d:1", bytes, bytes]);
  const rowAt = (host: SimHost, steps: string): Seen | undefined =>
    (last(host, `FT.CURSOR READ i ${open(steps)}`) as Page)[0][1];
  expect(rowAt(second, "LOAD * SORTBY 1 @n")).toEqual(expect.arrayContaining([bytes]));
  const lists = "GROUPBY 1 @n REDUCE TOLIST 1 @t AS l SORTBY 1 @n";
  expect(rowAt(second, lists)).toEqual(["n", "1", "l", ["a"]]);
  run.ask("HSET d:0 x x", "HSET d:1 x x", `HSET d:2 x ${"x".repeat(100_000)}`);
  const copies = Array.from({ length: 21 }, (_, at) => `APPLY @x AS x${at}`).join(" ");
  const read = `FT.CURSOR READ i ${open(`LOAD 2 n x SORTBY 1 @n ${copies}`)} COUNT 5`;
  expect((last(second, read) as Page)[0]).toHaveLength(2);
  expect(ask(second, read)).toMatch(/can be read only on the node that opened the cursor/);
  expect(last(holder, read)).toEqual([[3, expect.arrayContaining(["x20"])], 0]);
});

test("the client's node checks the index's prefixes, and logs a denial", () => {
  const { run, second, last, open, ask } = start();
  run.ask("ACL SETUSER some on nopass +@read ~d:1*", "ACL SETUSER all on nopass +@read ~d:*");
  run.runFor(1_000);
  const id = open();
  for (const verb of ["READ", "DEL"]) expect(ask(second, "AUTH some x", `FT.CURSOR ${verb} i ${id}`)).toMatch(/NOPERM/);
  expect(ask(second, "ACL LOG")).toContain("d:*");
  expect(last(second, "AUTH all x", `FT.CURSOR READ i ${id}`)).toEqual([[9, ["n", "1"]], id]);
});

test("after a lost page, a further read fails and does not skip rows", () => {
  const { run, second, third, open, ask, peerClients } = start();
  const [unanswered, abandoned] = [open(), open()].map((id) => `FT.CURSOR READ i ${id}`) as [string, string];
  const reply = vi.spyOn(peerClients, "reply").mockReturnValueOnce();
  expect(ask(second, unanswered)).toMatch(/INDETERMINATE/);
  run.runFor(100);
  expect(ask(third, unanswered)).toMatch(NOT_FOUND);

  reply.mockClear().mockReturnValueOnce();
  const { connection } = run.post([abandoned], second);
  run.waitUntil("the read", () => reply.mock.calls.length > 0);
  connection.close();
  run.runFor(100);
  const [held] = reply.mock.calls;
  run.host.process!.run(() => peerClients.reply(...held!));
  run.runFor(100);
  expect(ask(third, abandoned)).toMatch(NOT_FOUND);
});

test("a cursor ends with its node", () => {
  const { run, holder, second, open, ask } = start();
  const read = `FT.CURSOR READ i ${open()}`;
  holder.process!.crash("process");
  run.waitUntil("the end of the link", () => !second.node!.isUp(holder.info.id));
  expect(ask(second, read)).toMatch(/Cursor not found.*cannot be reached/);
  run.restart(holder);
  expect(ask(second, read)).toMatch(NOT_FOUND);
});
