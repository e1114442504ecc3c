import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { redisVersion, valkeyVersion } from "../../packages/server/src/core/execution/commands/testing/redis.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startRedis } from "../harness/redis.ts";
import { ask } from "../harness/users.ts";

async function open(port: number) {
  const connection = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => connection.destroy());
  return { url: `127.0.0.1:${port}`, ask: (line: string) => ask(connection, ...line.split(" ")) };
}

const exits = (code: number, output: RegExp) => ({ code, output: expect.stringMatching(output) });
const withServers = test.skipIf(valkeyVersion() === undefined || redisVersion() === undefined);

withServers("Valkey's users move to sherd in a file or an export, and from there to Redis", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const aclFile = join(cluster.directory, "users.acl");
  writeFileSync(aclFile, "user web on >pw ~a* +@all -psync (~b* +get)\n");
  const valkey = await open((await startRedis("valkey-server", ["--aclfile", aclFile])).port);
  const redis = await open((await startRedis()).port);
  const ours = await open(cluster.firstNode.respPort);
  async function transfer(name: string, from: { url: string }, to: { url: string }) {
    const file = join(cluster.directory, `${name}.jsonl`);
    expect(await sherd("export", file, "--no-snapshot", "--users", "--url", from.url)).toMatchObject({ code: 0 });
    return sherd("import", file, "--users", "--url", to.url);
  }

  await valkey.ask("ACL SAVE");
  expect(readFileSync(aclFile, "utf8")).toContain("alldbs");
  expect(await sherd("acl", "load", aclFile, "--passwords", "replace", "--url", ours.url)).toMatchObject(
    exits(0, /selectors/),
  );
  expect(await ours.ask("ACL DELUSER web")).toBe("1");

  await valkey.ask("ACL SETUSER zone db=1 +select");
  expect(await transfer("there", valkey, ours)).toMatchObject(exits(0, /user web: selectors/));
  expect(await ours.ask("ACL DRYRUN web GET a")).toBe('"OK"');
  expect(await ours.ask("ACL DRYRUN web GET b")).toContain("no permissions");
  expect(await ours.ask("ACL DRYRUN web SHERD.ARCHIVE MAP")).toContain("no permissions");
  expect(await ours.ask("ACL DRYRUN zone SELECT 0")).toContain("database 0");
  // Redis has no rules for databases.
  await ours.ask("ACL DELUSER zone");

  expect(await transfer("back", ours, redis)).toMatchObject({ code: 0 });
  expect(await redis.ask("ACL DRYRUN web PSYNC ? -1")).toContain("no permissions");
});
