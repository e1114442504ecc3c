/**
 * Sentinel clients work with the guide's ACL rules, and without a password for the sentinels if those are open (needs
 * PyPI, Go, Maven, `ruby-sidekiq` and `php-predis`).
 */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { installSentinelClients, SENTINEL_CLIENTS, startClients } from "../harness/guide-clients.ts";
import { dial } from "../harness/users.ts";

const GUIDE = readFileSync(new URL("../../docs/guide/connecting.md", import.meta.url), "utf8");
/** These allow the programs' own work, but no channel and no command that a sentinel's connection needs. */
const DATA_RULES = "~* +@read +@write +@scripting +@transaction +info +role +readonly +time";
/** These subscribe to all channels, as the guide says. */
const NEED_ALL_CHANNELS = ["Lettuce 6 with readFrom", "Spring Data Redis 3 with readFrom"];

const groups = Object.entries(SENTINEL_CLIENTS).map(
  ([group, names]) => [group, names.filter((name) => !NEED_ALL_CHANNELS.includes(name))] as const,
);

test.for(groups)("%s need no more than the guide's rules", async ([, names], { skip }) => {
  const programs = await installSentinelClients(names, skip);
  const cluster = await TestCluster.start({ shards: 1 });
  const admins = await Promise.all(cluster.names.map((name) => dial(cluster, name)));
  await ask(admins[0]!, "ACL SETUSER admin on >secret ~* &* +@all");
  await cluster.awaitPropagation();
  for (const admin of admins) await ask(admin, "AUTH admin secret");
  // The programs use the default user for all their connections.
  const rules = /^user sentinel on >\S+ (.*)$/m.exec(GUIDE)?.[1];
  await ask(admins[0]!, `ACL SETUSER default reset on nopass ${rules} ${DATA_RULES}`);
  for (const admin of admins)
    await expect.poll(async () => String(await ask(admin, "ACL LIST"))).toContain("+sentinel");
  await startClients(programs, cluster.file.nodes);
  for (const admin of admins) expect(await ask(admin, "ACL LOG")).toEqual([]);
});

test.for(groups)("%s follow an open sentinel, and log in only to the master", async ([, names], { skip }) => {
  const programs = await installSentinelClients(names, skip);
  const cluster = await TestCluster.start({ shards: 1, args: () => ["--open-sentinel", "--require-pass=secret"] });
  const clients = await startClients(programs, cluster.file.nodes, { PASSWORD: "secret" });
  const [, port] = (await ask(await dial(cluster, "node-1"), "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")) as string[];
  await cluster.kill(cluster.names.find((name) => `${cluster.node(name).respPort}` === port) as string);
  await clients.writeAgain("after the kill");
});
