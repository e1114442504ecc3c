import { RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { startNode } from "./compose.ts";
import { freePort, HOST, OneNode } from "./testing/one-node.ts";
import { usersOfSettings } from "./users.ts";

test("an edited password is in force when the node is ready, and a stale one stays revoked", async () => {
  const one = await OneNode.create();
  onTestFinished(() => one.dispose());
  const respPort = await freePort();
  async function succeeds(password: string, ...command: string[]): Promise<boolean> {
    const connection = await RespConnection.open({ host: HOST, port: respPort, password }).catch((error: Error) => {
      expect(error.message).toContain("WRONGPASS");
    });
    if (connection === undefined) return false;
    return !((await connection.call(command).finally(() => connection.destroy())) instanceof RespError);
  }
  async function workingWith(requirePass: string, ...command: string[]): Promise<string[]> {
    const users = usersOfSettings({ requirePass }, expect.unreachable) ?? [];
    const node = await startNode({ ...one.config({ respPort }), users });
    try {
      await node.ready;
      if (command.length > 0) expect(await succeeds(requirePass, ...command)).toBe(true);
      const working: string[] = [];
      for (const password of ["old", "new", "rotated"]) if (await succeeds(password, "PING")) working.push(password);
      return working;
    } finally {
      await node.close();
    }
  }
  expect(await workingWith("old", "ACL", "SETUSER", "default", "-flushall")).toEqual(["old"]);
  expect(await workingWith("new")).toEqual(["new"]);
  expect(await workingWith("new", "ACL", "SETUSER", "default", "resetpass", ">rotated")).toEqual(["rotated"]);
  expect(await workingWith("new")).toEqual(["rotated"]);
});
