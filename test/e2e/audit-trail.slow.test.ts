/** Who has changed a password is known after the host that recorded it is gone, and a follower gets each event once. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { register } from "../../packages/server/src/cli/events.ts";
import { runCli } from "../../packages/server/src/cli/testing/run-cli.ts";
import { SherdClient } from "../../packages/server/src/front/grpc/testing/sherd-client.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { ADMIN, AUTHORIZATION, ask, dial, startWithUsers } from "../harness/users.ts";

const PATIENT = { timeout: 60_000, interval: 200 };
const CHANGE = "ACL SETUSER alice on >(redacted)";

const eventsIn = (output: string): Record<string, string>[] =>
  output
    .split("\n")
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Record<string, string>);

async function logInByEveryRoute(cluster: TestCluster, name: string): Promise<void> {
  const { grpcPort, httpPort } = cluster.node(name);
  expect(await ask(await dial(cluster, name), "HELLO", "2", "AUTH", "alice", "hunter2")).toContain("[");
  const proxied = await dial(cluster, name);
  await ask(proxied, "SHERD.VIA", "abcdefgh", "ADDRESS", "192.0.2.7:4000");
  expect(await ask(proxied, "AUTH", "alice", "wrong")).toContain("WRONGPASS");
  expect(await ask(proxied, "AUTH", "alice", "hunter2")).toBe('"OK"');
  const headers = { authorization: AUTHORIZATION, "sherd-authorization": AUTHORIZATION };
  const grpc = new SherdClient(`127.0.0.1:${grpcPort}`);
  onTestFinished(() => grpc.close());
  await grpc.call("Command", { words: [Buffer.from("GET"), Buffer.from("k")] }, { metadata: headers });
  for (const path of ["status", "console/api/events"])
    expect((await fetch(`http://127.0.0.1:${httpPort}/${path}`, { headers })).status).toBe(200);
}

const LOGINS = [
  "admin 127.0.0.1 a client has logged in (HTTP)",
  "admin 127.0.0.1 a client has logged in (RESP)",
  "admin 127.0.0.1 a client has logged in (console)",
  "admin 127.0.0.1 a client has logged in (gRPC)",
  "alice 127.0.0.1 a client has logged in (RESP)",
  "alice 127.0.0.1 a client has logged in (RESP, through a proxy that reports the client 192.0.2.7)",
];

function savedCopies(cluster: TestCluster, name: string): string {
  const directory = join(cluster.dataOf(name), "logs", "events", "copies");
  const files = readdirSync(directory).filter((file) => file.endsWith(".json"));
  return files.map((file) => readFileSync(join(directory, file), "utf8")).join();
}

test("events outlive their node, and a follower misses and repeats none", async () => {
  const cluster = await startWithUsers(3);
  const at = (...names: string[]): string[] => [
    "events",
    "--json",
    `--url=redis://admin:secret@${names.map((name) => `127.0.0.1:${cluster.node(name).respPort}`).join(",")}`,
  ];
  const cursorFile = join(cluster.data, "cursor");
  const follow = (): SherdProcess => {
    const follower = new SherdProcess([...at("node-3", "node-2"), "--follow", "--cursor-file", cursorFile]);
    onTestFinished(async () => void (await follower.signal("SIGKILL")));
    return follower;
  };
  const first = follow();
  const admin = await dial(cluster, "node-3", ADMIN);
  expect(await ask(admin, "ACL", "SETUSER", "alice", "on", ">hunter2")).toBe('"OK"');
  await logInByEveryRoute(cluster, "node-3");
  await expect.poll(() => first.stdout, PATIENT).toContain(CHANGE);
  await expect.poll(() => savedCopies(cluster, "node-1"), PATIENT).toContain("(console)");
  await expect.poll(() => savedCopies(cluster, "node-1"), PATIENT).toContain(CHANGE);

  await cluster.kill("node-3");
  const survivor = await dial(cluster, "node-2", ADMIN);
  await ask(survivor, "SCRIPT", "FLUSH", "SYNC");
  await expect.poll(() => first.stdout, PATIENT).toContain("SCRIPT FLUSH SYNC");
  await expect.poll(() => first.output, PATIENT).toContain("are delayed: node-3");
  expect(await first.signal("SIGTERM")).toMatchObject({ code: 0 });
  await expect.poll(() => ask(survivor, "CLUSTER", "SET-REPLICAS", "1"), PATIENT).toContain("OK");
  await expect.poll(() => ask(survivor, "CLUSTER", "REMOVE-NODE", "node-3"), PATIENT).toContain("OK");
  const second = follow();
  await expect.poll(() => second.stdout, PATIENT).toContain("node-3 has left the cluster");
  const followed = eventsIn(first.stdout + second.stdout);
  expect(new Set(followed.map(({ id }) => id)).size).toBe(followed.length);
  expect(followed.filter(({ kind }) => kind === "users")).toHaveLength(1);
  expect(first.output + second.output).not.toMatch(/hunter2|secret"/);

  // Only the files of a restarted holder are left.
  await cluster.killRunning();
  cluster.spawn("node-1");
  const ofLostNode = async (): Promise<Record<string, string>[]> =>
    eventsIn((await runCli(register, [...at("node-1"), "--count=2000"])).out).filter(({ node }) => node === "node-3");
  await expect.poll(ofLostNode, PATIENT).toContainEqual(expect.objectContaining({ user: "admin", text: CHANGE }));
  const loginsIn = (events: Record<string, string>[]): string[] =>
    events
      .filter(({ kind, node }) => kind === "logins" && node === "node-3")
      .map(({ user, address, text }) => `${user} ${address} ${text}`)
      .sort();
  expect([loginsIn(await ofLostNode()), loginsIn(followed)]).toEqual([LOGINS, LOGINS]);

  writeFileSync(cursorFile, "notes\n");
  const refused = await runCli(register, [...at("node-1"), "--cursor-file", cursorFile]);
  expect(refused).toMatchObject({ code: 2, out: "", err: expect.stringContaining("is not a cursor") });
  expect(readFileSync(cursorFile, "utf8")).toBe("notes\n");
});
