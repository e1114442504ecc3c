/** A subscriber that stays connected misses no acknowledged message. */
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

/** Publishes each letter of ARGV[1] as a message of ARGV[2] KiB. */
const SCRIPT = "for letter in ARGV[1]:gmatch('.') do redis.call('publish', 'c', letter:rep(1024):rep(ARGV[2])) end";
const PATIENTLY = { timeout: 30_000 };

test("a stopped node gets the messages that its link had no room for, also from the next leader, or closes its subscriber", async () => {
  const cluster = await TestCluster.start({ preset: "redis", fixedLeaders: true });
  const leader = (await cluster.leaders()).get(1) as string;
  const [near, far] = cluster.names.filter((name) => name !== leader) as [string, string];
  const connect = (name: string): Redis => {
    const { host, respPort: port } = cluster.node(name);
    const client = new Redis({ host, port, retryStrategy: () => null });
    onTestFinished(() => client.disconnect());
    return client;
  };
  const subscribe = async () => {
    const subscriber = { client: connect(far), letters: "" };
    subscriber.client.on("message", (_, message: string) => (subscriber.letters += message[0]));
    await subscriber.client.subscribe("c");
    return subscriber;
  };
  const whileStopped = async (run: () => Promise<unknown>): Promise<void> => {
    process.kill(cluster.process(far).pid, "SIGSTOP");
    await run();
    process.kill(cluster.process(far).pid, "SIGCONT");
  };
  const publisher = connect(near);

  // This is more than the link's queue and the nodes' recent messages can hold together.
  const first = await subscribe();
  await whileStopped(() => publisher.eval(SCRIPT, 0, "abcdefghijk", 3_072));
  await expect.poll(() => first.client.status, PATIENTLY).toBe("end");
  expect("abcde".startsWith(first.letters), first.letters).toBe(true);
  await expect.poll(() => cluster.log(far)).toContain("may have missed messages");

  const second = await subscribe();
  await whileStopped(async () => {
    await publisher.eval(SCRIPT, 0, "vwxyz", 3_072);
    await cluster.kill(leader);
  });
  await expect.poll(() => second.letters, PATIENTLY).toBe("vwxyz");
  expect(second.client.status).toBe("ready");
});
