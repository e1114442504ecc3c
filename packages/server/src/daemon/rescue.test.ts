import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { afterEach, beforeEach, expect, test } from "vitest";
import { errorReply } from "../core/command/index.ts";
import { startNode } from "./compose.ts";
import type { NodeConfig } from "./node-config.ts";
import { askForRescue, RescueWatch } from "./rescue.ts";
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

/** As a client that shows a password; the answer to a command. */
async function as(username: string, password: string, ...command: string[]): Promise<unknown> {
  const connection = await RespConnection.open({ host: HOST, port: config.addresses.respPort, username, password });
  try {
    return await connection.call(command);
  } finally {
    connection.destroy();
  }
}

test("who owns a node's data gets in again while it runs, and nobody else's password changes", async () => {
  const node = await startNode(config);
  await node.ready;
  const { password: first, addresses } = await askForRescue(config.dataDirectory);
  expect(addresses).toEqual(config.addresses);
  expect(await as("rescue", first, "ACL", "SETUSER", "default", ">new")).toBe("OK");
  for (const password of ["forgotten", "new"]) expect(await as("default", password, "SET", "k", "v")).toBe("OK");
  // Lost again: the new password takes the place of the first.
  const { password: second } = await askForRescue(config.dataDirectory);
  await expect(as("rescue", first, "PING")).rejects.toThrow("WRONGPASS");
  expect(await as("rescue", second, "ACL", "DELUSER", "rescue")).toBe(1);
  await node.close();
});

test("a file that holds something else makes no user; one that cannot be served now is left for later", async () => {
  const said: string[] = [];
  const node: ConstructorParameters<typeof RescueWatch>[1] = {
    changeUsers: (_, complete) => complete(errorReply("CLUSTERDOWN", "not now")),
    complain: (_, message) => void said.push(message),
  };
  const watch = new RescueWatch(config.dataDirectory, node);
  await watch.look();
  expect(said).toEqual([]);
  const path = join(config.dataDirectory, "rescue");
  for (const text of ["on nopass ~* &* +@all", "0".repeat(64)]) {
    writeFileSync(path, text);
    await watch.look();
    expect(existsSync(path)).toBe(true);
  }
  expect(said).toEqual([
    `${path} was not written by \`sherd acl rescue\``,
    "user rescue could not be created: CLUSTERDOWN not now",
  ]);
});

test("without a running node, or in another directory, nothing is left behind", async () => {
  const before = readdirSync(config.dataDirectory);
  await expect(askForRescue(config.dataDirectory, 200)).rejects.toThrow(/did not create the user within 0\.2 s/);
  expect(readdirSync(config.dataDirectory)).toEqual(before);
  const parent = join(config.dataDirectory, "..");
  await expect(askForRescue(parent)).rejects.toThrow(/is not the data directory of a node/);
  expect(existsSync(join(parent, "rescue"))).toBe(false);
});
