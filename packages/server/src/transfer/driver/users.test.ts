import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import {
  type Command,
  nothingWritten,
  openInput,
  restoreUsers,
  type Store,
  storeUsers,
  Writer,
} from "../data/index.ts";
import { fileSink, fileSource, type Monitor, storeSink, transfer } from "./index.ts";

function target(inForce: readonly string[] = []) {
  const sent: string[] = [];
  const call = async (_: unknown, command: Command) => {
    sent.push(command.map((word) => Buffer.from(word as Uint8Array).toString()).join(" "));
    return sent.at(-1) === "ACL LIST" ? inForce.map((line) => Buffer.from(line)) : "OK";
  };
  const store = { name: "db", address: {}, topology: { kind: "sherd" }, notify: () => {}, call };
  return { sent, store: store as unknown as Store };
}

test("an import leaves out the grants that ACL SETUSER refuses", async () => {
  const { store, sent } = target();
  await storeUsers(store, ["user u on +select|1 (~b* +get) +set"]);
  expect(sent).toEqual(["ACL SETUSER u reset on +set"]);
});

const [OLD, NEW] = ["a", "b"].map((digit) => `#${digit.repeat(64)}`);

test.for([
  ["gives a missing user its password", [], `on ${OLD} +get`],
  ["closes an open user", ["user u on nopass +@all"], `on ${OLD} +get`],
  ["keeps a rotated password", [`user u on ${NEW} +set`], `on ${NEW} +get`],
  ["keeps a user without passwords so", ["user u on +set"], "on +get"],
  ["keeps a user off", [`user u off ${OLD}`], `off ${OLD} +get`],
  ["gives no password to a user that a changed cluster lacks", [`user sherd:setup off ${NEW}`], "on +get"],
  [
    "gives no password to a user that a new cluster of sherd init lacks",
    ["operator", "backup", "proxy"].map((name) => `user ${name} on ${NEW}`),
    "on +get",
  ],
] as const)("a restore %s, and stores no stamp", async ([, inForce, rules]) => {
  const { store, sent } = target(inForce);
  await restoreUsers(store, [`user sherd:setup off ${OLD}`, `user u on ${OLD} +get`]);
  expect(sent).toEqual(["ACL LIST", `ACL SETUSER u reset ${rules}`]);
});

test("a promotion stores no stamp", async () => {
  const { store, sent } = target();
  await storeUsers(store, [`user sherd:setup off ${OLD}`]);
  expect(sent).toEqual([]);
});

test("a refused rule in a file ends the import before its keys", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-users-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "export.jsonl");
  const options = { monitor: {} as Monitor };
  const source = { extras: { users: ["user u on db=-1"] }, read: async () => ({}) };
  await transfer(source, { users: true }, fileSink(file, { compression: "none" }), options);
  const writer = { end: async () => {}, written: nothingWritten() } as unknown as Writer;
  const open = vi.spyOn(Writer, "open").mockResolvedValue(writer);
  onTestFinished(() => open.mockRestore());
  const sink = storeSink(target().store, { existing: "replace" });
  const run = async (users: boolean) => transfer(fileSource(await openInput(file)), { users }, sink, options);
  await expect(run(true)).rejects.toThrow(/export.jsonl:\d+: the user u is refused: .*out of range/);
  await expect(run(false)).resolves.toMatchObject({ users: { found: 1, stored: 0 } });
});

test("a transfer into a cluster keeps a rotated password", async () => {
  const writer = { end: async () => {}, written: nothingWritten() } as unknown as Writer;
  const open = vi.spyOn(Writer, "open").mockResolvedValue(writer);
  onTestFinished(() => open.mockRestore());
  const { store, sent } = target([`user u on ${NEW}`]);
  const source = { extras: { users: [`user u on ${OLD} +get`] }, read: async () => ({}) };
  await transfer(source, { users: true }, storeSink(store, { existing: "replace" }), { monitor: {} as Monitor });
  expect(sent.at(-1)).toBe(`ACL SETUSER u reset on ${NEW} +get`);
});
