import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { afterEach, beforeEach, expect, test } from "vitest";
import { errorReply } from "../core/execution/commands/index.ts";
import { startNode } from "./compose.ts";
import type { NodeConfig } from "./node-config.ts";
import { RescueWatch, requestRescue } from "./rescue.ts";
import { freePort, HOST, OneNode } from "./testing/one-node.ts";
import { usersOfSettings } from "./users.ts";

let one: OneNode;
let config: NodeConfig;
beforeEach(async () => {
  one = await OneNode.create();
  config = {
    ...one.config({ respPort: await freePort() }),
    users: usersOfSettings({ requirePass: "forgotten" }, expect.unreachable) ?? [],
  };
});
afterEach(() => one.dispose());

/** Authenticates and returns the reply to a command. */
async function as(username: string, password: string, ...command: string[]): Promise<unknown> {
  const connection = await RespConnection.open({ host: HOST, port: config.addresses.respPort, username, password });
  try {
    return await connection.call(command);
  } finally {
    connection.destroy();
  }
}

test("the owner of a running node's directory regains access, and other passwords are unchanged", async () => {
  const node = await startNode(config);
  await node.ready;
  const { password: first, addresses } = await requestRescue(config.dataDirectory);
  expect(addresses).toEqual(config.addresses);
  expect(await as("rescue", first, "ACL", "SETUSER", "default", ">new")).toBe("OK");
  for (const password of ["forgotten", "new"]) expect(await as("default", password, "SET", "k", "v")).toBe("OK");
  // After a second rescue, the new password replaces the first.
  const { password: second } = await requestRescue(config.dataDirectory);
  await expect(as("rescue", first, "PING")).rejects.toThrow("WRONGPASS");
  expect(await as("rescue", second, "ACL", "DELUSER", "rescue")).toBe(1);
  await node.close();
});

test("an invalid request file creates no user, and a request that fails is retried later", async () => {
  const said: string[] = [];
  const node: ConstructorParameters<typeof RescueWatch>[1] = {
    changeUsers: (_, complete) => complete(errorReply("CLUSTERDOWN", "not now")),
    recordEvent: ({ text }) => void said.push(text),
    warnRateLimited: (_, message) => void said.push(message),
  };
  const watch = new RescueWatch(config.dataDirectory, node);
  await watch.poll();
  expect(said).toEqual([]);
  const path = join(config.dataDirectory, "rescue");
  for (const text of ["on nopass ~* &* +@all", "0".repeat(64)]) {
    writeFileSync(path, text);
    await watch.poll();
    expect(existsSync(path)).toBe(true);
  }
  expect(said).toEqual([
    `${path} was not written by \`sherd acl rescue\``,
    "user rescue could not be created: CLUSTERDOWN not now",
  ]);
});

test("without a running node, or in the wrong directory, no request file remains", async () => {
  const before = readdirSync(config.dataDirectory);
  await expect(requestRescue(config.dataDirectory, 200)).rejects.toThrow(/did not create the user within 0\.2 s/);
  expect(readdirSync(config.dataDirectory)).toEqual(before);
  const parent = join(config.dataDirectory, "..");
  await expect(requestRescue(parent)).rejects.toThrow(/is not the data directory of a node/);
  expect(existsSync(join(parent, "rescue"))).toBe(false);
});
