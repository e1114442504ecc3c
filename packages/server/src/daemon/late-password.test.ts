import { RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { bootCounter, utf8 } from "../core/base/index.ts";
import { startNode } from "./compose.ts";
import { freePort, HOST, OneNode } from "./testing/one-node.ts";
import { usersOfSettings } from "./users.ts";

test("a node that gets its password after users were stored serves no client without it", async () => {
  const one = await OneNode.create();
  onTestFinished(() => one.dispose());
  const config = one.config({ respPort: await freePort(), httpPort: await freePort() });
  async function call(login: object, ...command: string[]): Promise<unknown> {
    const connection = await RespConnection.open({ host: HOST, port: config.addresses.respPort, ...login });
    const reply = await connection.call(command).finally(() => connection.destroy());
    if (reply instanceof RespError) throw new Error(reply.message);
    return reply instanceof Uint8Array ? utf8(reply) : reply;
  }
  const open = await startNode(config);
  await open.ready;
  await call({}, "ACL", "SETUSER", "app", "on", ">app-password", "~*", "+@read");
  await call({}, "ACL", "SETUSER", "default", "-flushall");
  await call({}, "SET", "k", "secret");
  await open.close();

  const users = usersOfSettings({ requirePass: "late" }, expect.unreachable) ?? [];
  const node = await startNode({ ...config, bootCounter: bootCounter(config.bootCounter + 1), users });
  onTestFinished(() => node.close());
  await node.ready;
  const owner = { password: "late" };
  const problems = () => node.status().problems.filter(({ kind }) => kind === "setting-ignored");
  // The new setting is an edit, so the cluster has stored it. Only the permissions still differ.
  expect(problems()).toMatchObject([{ text: expect.stringContaining("is ignored for default") }]);
  await expect(call({}, "GET", "k")).rejects.toThrow("NOAUTH");
  await call(owner, "ACL", "SETUSER", "default", "nopass");
  async function expectProtected(): Promise<void> {
    await expect(call({}, "GET", "k")).rejects.toThrow("NOAUTH");
    await expect(call({ password: "wrong" }, "GET", "k")).rejects.toThrow("WRONGPASS");
    expect((await fetch(`http://${HOST}:${config.addresses.httpPort}/status`)).status).toBe(401);
    expect(await call(owner, "GET", "k")).toBe("secret");
    expect(problems()).toMatchObject([{ text: expect.stringContaining("ACL SETUSER default >PASSWORD") }]);
  }
  await expectProtected();
  // The setting gives no permission that the cluster's user lacks, and leaves the other users alone.
  await expect(call(owner, "FLUSHALL")).rejects.toThrow("NOPERM");
  expect(await call({ username: "app", password: "app-password" }, "GET", "k")).toBe("secret");

  await call(owner, "ACL", "SETUSER", "default", "+@all", ">late");
  expect(problems()).toEqual([]);
  await call(owner, "ACL", "SETUSER", "default", "nopass");
  await expectProtected();

  // A password of the cluster replaces that of the setting.
  await call(owner, "ACL", "SETUSER", "default", ">rotated");
  await expect(call(owner, "GET", "k")).rejects.toThrow("WRONGPASS");
});
