/** In these scenarios, clients, load balancers and operators must find the nodes that work. */
import { ok, rejects, strictEqual } from "node:assert";
import { setTimeout as sleep } from "node:timers/promises";
import { addressOf, sentBy, withPeers } from "@sherd/testkit";
import { Redis } from "ioredis";
import type { WritingClient } from "../writing-program.ts";
import { servesEverything, withHistories } from "./checks.ts";
import { givenPrograms, startClients, startProgram } from "./clients.ts";
import { type Lab, measure, PORTS, type Scenario, until } from "./lab.ts";

/** The host stops without closing its connections. */
async function powerOff(lab: Lab, host: string): Promise<void> {
  lab.router.drop(sentBy(host));
  await lab.cluster.kill(host);
}

function powerOn(lab: Lab, hosts: readonly string[]): Promise<unknown> {
  for (const host of hosts) lab.router.reboot(host);
  lab.router.heal();
  return Promise.all(hosts.map((host) => lab.cluster.start(host)));
}

/** Starts clients, and turns off the host on which they all depend. */
async function powerOffUnder(
  lab: Lab,
  start: (hosts: readonly string[], label: string) => WritingClient[] | Promise<WritingClient[]>,
): Promise<{ lost: string; recovered: Promise<unknown> }> {
  // Cross-shard requests would draw all leaders to the coordinator's host, and cluster clients would not depend on the lost one.
  await lab.call("node-1", "CONFIG", "SET", "leaders-follow-traffic", "no");
  const master = await lab.sentinelMaster();
  const others = lab.hostsExcept(master);
  const clients = [
    ...(await start([master, ...others], "master first")),
    ...(await start([...others, master], "master last")),
  ];
  await Promise.all(clients.map((client) => client.writesAgain()));
  // The load of starting the clients can cause an election, and the role does not move back.
  const lost = await lab.sentinelMaster();
  await until(
    `all clients to depend on ${lost}`,
    async () => (await lab.leadsShard(lost)) && (await lab.sentinelMaster()) === lost,
  );
  await powerOff(lab, lost);
  const recovers = async (client: WritingClient): Promise<void> => {
    await measure(client.name, client.writesAgain());
    client.stop();
  };
  return { lost, recovered: Promise.all(clients.map(recovers)) };
}

export const powerLoss: Scenario = {
  run: (lab) =>
    withHistories(lab, async () => {
      const { lost, recovered } = await powerOffUnder(lab, (hosts, label) => startClients(lab, hosts, label));
      const served = servesEverything(lab, lab.hostsExcept(lost));
      await Promise.all([measure("the other nodes serve everything", served), recovered]);
      await powerOn(lab, [lost]);
    }),
};

/** The variable PROGRAMS has the programs by name, in JSON. */
export const powerLossUnderPrograms: Scenario = {
  plaintext: true,
  async run(lab) {
    const { lost, recovered } = await powerOffUnder(lab, (hosts, label) =>
      givenPrograms().map(([name, program]) => startProgram(program, hosts, `${name}, ${label}`)),
    );
    const writes = (host: string, tag: string): Promise<void> =>
      until(`SET ${tag} on ${host}`, async () => (await lab.call(host, "SET", tag, "1")) === "OK");
    const served = Promise.all(lab.hostsExcept(lost).flatMap((host) => lab.tags.map((tag) => writes(host, tag))));
    await Promise.all([measure("the other nodes accept writes", served), recovered]);
  },
};

const isServing = async (lab: Lab, host: string): Promise<boolean> =>
  (await lab.http(host, "/servingz")).status === 200;

/** A pop that is in flight at the cut may take the job. Only a client that is told so gets another one. */
const receivesJob = (what: string, pop: () => Promise<unknown>, addJob: () => Promise<void>): Promise<void> =>
  until(what, async () => {
    try {
      return (await pop()) !== null;
    } catch (error) {
      console.log(`${what} failed with ${String(error)}`);
      if (String(error).includes("INDETERMINATE")) await addJob();
      throw error;
    }
  });

export const cutOffNode: Scenario = {
  flags: ["--close-when-cut-off"],
  run: (lab) =>
    withHistories(lab, async () => {
      const cutOff = await lab.sentinelMaster();
      const [healthy] = lab.hostsExcept(cutOff) as [string];
      const sentinels = [cutOff, healthy].map((host) => ({ host: addressOf(host), port: PORTS.respPort }));
      // These clients have no timeouts, so they move only if the node closes their connections.
      const options = {
        name: "mymaster",
        sentinels,
        tls: lab.tls,
        sentinelTLS: lab.tls,
        enableTLSForSentinelMode: true,
      };
      const clients = [new Redis(options), new Redis(options), new Redis(options), new Redis(options)] as const;
      const [writer, worker, reader, subscriber] = clients;
      await writer.xgroup("CREATE", "stream", "group", "$", "MKSTREAM");
      let hasHeard = false;
      await subscriber.on("message", () => (hasHeard = true)).subscribe("news");
      const push = () => until("RPUSH", async () => (await lab.call(healthy, "RPUSH", "jobs", "job")) !== null);
      const add = () =>
        until("XADD", async () => (await lab.call(healthy, "XADD", "stream", "*", "job", "1")) !== null);
      const popped = receivesJob("BLPOP", () => worker.blpop("jobs", 0), push);
      const readGroup = () => reader.call("XREADGROUP", "GROUP", "group", "one", "BLOCK", 0, "STREAMS", "stream", ">");
      const read = receivesJob("XREADGROUP", readGroup, add);
      await until("both clients to block", async () => {
        const list = (await writer.client("LIST")) as string;
        return list.includes("cmd=blpop") && list.includes("cmd=xreadgroup");
      });
      for (const { stream } of clients) strictEqual(lab.hostAt(stream.remoteAddress), cutOff);

      lab.router.drop(...withPeers(cutOff));
      await Promise.all([
        push(),
        add(),
        measure("BLPOP", popped),
        measure("XREADGROUP", read),
        measure(
          "SET",
          until("SET", async () => (await writer.set("key", "1")) === "OK"),
        ),
        measure(
          "SUBSCRIBE",
          until("a message", () => lab.call(healthy, "PUBLISH", "news", "1").then(() => hasHeard)),
        ),
        measure(
          "/servingz fails",
          until("/servingz to fail", async () => !(await isServing(lab, cutOff))),
        ),
      ]);
      ok(await isServing(lab, healthy), `${healthy} fails /servingz.`);
      for (const client of clients) client.disconnect();
    }),
};

/** This exceeds the times for which a node waits for a silent peer, and then for a leader. */
const SHARD_DOWN_MS = 15_000;

export const shardDown: Scenario = {
  nodes: 6,
  shards: 2,
  flags: ["--close-when-cut-off"],
  run: (lab) =>
    withHistories(lab, async () => {
      // The second shard is on the last three nodes, and node-4 leads it at first.
      const lost = ["node-4", "node-6"];
      const [healthyKey, lostKey] = lab.tags as [string, string];
      await Promise.all(lost.map((host) => powerOff(lab, host)));
      const staysReachable = async (host: string): Promise<void> => {
        for (const endMs = performance.now() + SHARD_DOWN_MS; performance.now() < endMs; await sleep(250)) {
          ok(await isServing(lab, host), `${host} fails /servingz.`);
        }
        strictEqual((await lab.http(host, "/readyz")).status, 503);
        await rejects(lab.call(host, "GET", lostKey), /CLUSTERDOWN|TRYAGAIN/);
        strictEqual(await lab.call(host, "SET", healthyKey, "1"), "OK");
      };
      await Promise.all(lab.hostsExcept(...lost).map(staysReachable));
      await powerOn(lab, lost);
    }),
};

/** The rules are those of docs/guide/production.md. */
export const operatorFirewall: Scenario = {
  async run(lab) {
    const openOnly = (...ports: number[]): void =>
      lab.router.drop(`ip daddr != { ${lab.hosts.map(addressOf).join(",")} } tcp sport != { ${ports.join(",")} }`);
    await servesEverything(lab);
    openOnly(PORTS.respPort, PORTS.clusterPort, PORTS.httpPort);
    const backup = `${lab.cluster.directory}/backup`;
    for (const args of [
      ["put", "key", "1"],
      ["get", "key"],
      ["events"],
      ["cluster", "verify"],
      ["backup", backup],
      ["status"],
    ]) {
      await lab.sherd("sherds", ...args);
    }
    openOnly(PORTS.httpPort);
    await lab.sherd("https", "status");
    await rejects(lab.sherd("sherds", "status"), /7379/);
  },
};
