/** Runs nodes on hosts whose own names mean 127.0.1.1, as on Debian, or several addresses. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { permit, printedPlan, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { newNamespace } from "../harness/network/namespace.ts";

const SLOWLY = { timeout: 60_000 };

function start(host: readonly string[], ...args: readonly string[]): SherdProcess {
  const child = new SherdProcess(args, host);
  onTestFinished(async () => void (await child.signal("SIGKILL")));
  return child;
}

async function shell([program = "", ...wrapper]: readonly string[], script: string): Promise<string> {
  const { code, output } = await run(program, [...wrapper, "sh", "-ec", script]);
  expect(code, output).toBe(0);
  return output;
}

test("a cluster with TLS forms and serves local programs, and one without says what is wrong", async (context) => {
  const directory = newDirectory();
  const [one, two] = [await newNamespace(context), await newNamespace(context)];
  await shell(one, `ip link add eth0 type veth peer name eth0 netns ${/\d+/.exec(two.join())?.[0]}`);
  const asHost = async (namespace: readonly string[], own: number): Promise<string[]> => {
    await shell(namespace, `ip address add 10.0.0.${own}/24 dev eth0; ip link set eth0 up`);
    const hosts = join(directory, `hosts-${own}`);
    writeFileSync(hosts, `127.0.0.1 localhost\n127.0.1.1 db${own}\n10.0.0.${3 - own} db${3 - own}\n`);
    return [...namespace, "unshare", "--mount", "sh", "-c", `mount --bind ${hosts} /etc/hosts && exec "$@"`, "-"];
  };
  const [db1, db2] = [await asHost(one, 1), await asHost(two, 2)];
  const file = join(directory, "cluster.json");
  writeFileSync(file, await printedPlan("--nodes", "a=db1,b=db2", "--replicas", "2", "--shards", "1"));
  await permit(file, directory);
  const node = (name: string) => ["node", "--cluster", file, "--name", name, "--data", directory];
  const listening = async (): Promise<string[]> => (await shell(db1, "ss -Hltn")).match(/[\d.]+:\d+/g)?.sort() ?? [];
  const onAllPorts = (host: string): string[] => [6379, 7000, 7080, 7100, 7379].map((port) => `${host}:${port}`);

  const open = start(db1, ...node("a"), "--insecure");
  await expect
    .poll(() => open.output, SLOWLY)
    .toMatch(/db1 resolves to the loopback address 127\.0\.1\.1.*\/etc\/hosts/);
  await expect.poll(listening, SLOWLY).toContain("127.0.1.1:7100");
  expect((await listening()).join()).not.toContain("10.0.0.1");
  await open.signal("SIGTERM");

  const { cert, key, ca } = await (await TestAuthority.create()).issue("node", { hosts: ["db1", "db2"] });
  const tls = ["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca];
  const nodes = [start(db1, ...node("a"), ...tls), start(db2, ...node("b"), ...tls)];
  for (const child of nodes) await expect.poll(() => child.output, SLOWLY).toContain("is ready");
  expect(await listening()).toEqual([...onAllPorts("10.0.0.1"), ...onAllPorts("127.0.1.1")]);

  const access = ["--url", "rediss://db1", "--ca", ca, "--cert", cert, "--key", key];
  const succeed = async (host: readonly string[], ...args: readonly string[]): Promise<string> => {
    const child = start(host, ...args);
    expect((await child.exited).code, child.output).toBe(0);
    return child.stdout;
  };
  const proxy = start(db1, "proxy", "--listen", "127.0.0.1:6379", ...access);
  await expect.poll(listening, SLOWLY).toContain("127.0.0.1:6379");
  await succeed(db1, "set", "key", "value", "--host", "127.0.0.1");
  for (const host of [db1, db2]) {
    expect(await succeed(host, "get", "key", ...access)).toContain("value");
    await succeed(host, "wait", "--ready", ...access);
  }
  const archiver = start(db1, "backup", "--follow", join(directory, "archive"), ...access);
  await expect.poll(() => archiver.stdout, SLOWLY).toMatch(/restor/i);
  for (const child of [archiver, proxy, ...nodes]) expect((await child.signal("SIGTERM")).code, child.output).toBe(0);
});

test("a node, a proxy and a host agent listen on all local addresses of a name, and count each as exposed", async (context) => {
  const directory = newDirectory();
  const namespace = await newNamespace(context);
  await shell(namespace, "ip address add 10.0.0.1/32 dev lo");
  const hasIpv6 = (await shell(namespace, "ip address")).includes("::1/128");
  // Without IPv6, a second IPv4 address shows the same.
  const second = hasIpv6 ? "::1" : "127.0.0.2";
  const hosts = join(directory, "hosts");
  const names = [`127.0.0.1 localhost db agent mixed`, `${second} db agent`, "10.0.0.9 db", "10.0.0.1 mixed"];
  writeFileSync(hosts, `${names.join("\n")}\n`);
  const script = `mount --bind ${hosts} /etc/hosts && RESOLV_MULTI=on exec "$@"`;
  const host = [...namespace, "unshare", "--mount", "sh", "-c", script, "-"];
  const file = join(directory, "cluster.json");
  writeFileSync(file, await printedPlan("--nodes", "a=db", "--replicas", "1", "--shards", "1"));
  await permit(file, directory);
  const nodeArgs = ["node", "--cluster", file, "--name", "a", "--data", directory];
  const proxyArgs = ["proxy", "--url", "redis://db"];
  const expectRefusal = async (...args: readonly string[]): Promise<void> => {
    const child = start(host, ...args);
    expect((await child.exited).code, child.output).toBe(3);
    expect(child.output).toMatch(/SHERD_INSECURE: .* would listen on 10\.0\.0\.1/);
  };

  const node = start(host, ...nodeArgs);
  await node.ready;
  const listen = ["--listen", "db:6380", "--listen", "127.0.0.1:6380", "--http-listen", "db:0"];
  const proxy = start(host, ...proxyArgs, ...listen);
  await expect.poll(() => proxy.output, SLOWLY).toContain("listening on db:6380");
  const agent = start(host, "machine", "--storage", newDirectory(), "--host", "agent", "--port", "7200");
  await expect.poll(() => agent.output, SLOWLY).toContain("Listening on agent:");
  const sockets = (await shell(host, "ss -Hltn")).match(/\S+:\d+/g) ?? [];
  const portsOn = (address: string): string[] =>
    sockets
      .flatMap((socket) => (socket.replace(/[[\]]|:\d+$/g, "") === address ? socket.replace(/.*:/, "") : []))
      .sort();
  expect(portsOn("127.0.0.1")).toHaveLength(8);
  expect(portsOn(second)).toEqual(portsOn("127.0.0.1"));
  expect(proxy.output).toContain("not listening on 10.0.0.9");

  await expectRefusal(...proxyArgs, "--listen", "mixed:6381");
  await node.signal("SIGTERM");
  await expectRefusal(...nodeArgs, "--listen", "mixed");
});
