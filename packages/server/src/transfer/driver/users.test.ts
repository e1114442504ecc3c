import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { type Command, nothingWritten, openInput, type Store, storeUsers, Writer } from "../data/index.ts";
import { fileSink, fileSource, type Monitor, storeSink, transfer } from "./index.ts";

function target() {
  const sent: string[] = [];
  const call = async (_: unknown, command: Command) => {
    sent.push(command.map((word) => Buffer.from(word as Uint8Array).toString()).join(" "));
    return "OK";
  };
  const store = { name: "db", address: {}, topology: { kind: "sherd" }, notify: () => {}, call };
  return { sent, store: store as unknown as Store };
}

test("an import leaves out the grants that ACL SETUSER refuses", async () => {
  const { store, sent } = target();
  await storeUsers(store, ["user u on +select|1 (~b* +get) +set"]);
  expect(sent).toEqual(["ACL SETUSER u reset on +set"]);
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
