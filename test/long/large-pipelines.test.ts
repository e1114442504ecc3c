/** A large pipeline is answered although its client writes all of it before reading. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { encodeCommand } from "@sherd/client/protocol";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { TestCluster } from "../harness/cluster.ts";

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.shared({ shards: 1, fixedLeaders: true });
  return () => cluster.dispose();
});

const VALUE = "v".repeat(100_000);
const GETS = 200;
const MORE_COMMANDS = 30_000;

/**
 * Does what synchronous clients do: writes everything, and only then reads. Both directions exceed the sockets'
 * buffers.
 */
async function writeThenRead(socket: Socket): Promise<void> {
  onTestFinished(() => void socket.destroy());
  socket.pause();
  socket.end(
    Buffer.concat([
      encodeCommand(["SET", "k", VALUE]),
      ...new Array<Uint8Array>(GETS).fill(encodeCommand(["GET", "k"])),
      ...new Array<Uint8Array>(MORE_COMMANDS).fill(encodeCommand(["EXISTS", "k".repeat(1_000)])),
    ]),
  );
  await once(socket, "finish");
  const output = Buffer.concat(await socket.toArray());
  const expected = `+OK\r\n${`$${VALUE.length}\r\n${VALUE}\r\n`.repeat(GETS)}${":0\r\n".repeat(MORE_COMMANDS)}`;
  expect(output.length).toBe(expected.length);
  expect(output.equals(Buffer.from(expected))).toBe(true);
}

test.each([
  ["the leader's RESP port", true],
  ["a node that forwards", false],
] as const)("a pipeline that is written whole before it is read is answered through %s", async (_, leads) => {
  const leader = await cluster.leaderOf(1);
  const node = cluster.node(cluster.names.find((name) => (name === leader) === leads) as string);
  await writeThenRead(connect({ host: node.host, port: node.respPort }));
});

test("a pipeline that is written whole before it is read is answered through the cluster port", async () => {
  // With more replicas, a change of leader would turn the remaining replies into redirections.
  const { host, clusterPort } = (await TestCluster.start({ nodes: 1, shards: 1 })).firstNode;
  await writeThenRead(connect({ host, port: clusterPort }));
});

test("a pipeline that is written whole before it is read is answered over TLS", async () => {
  const authority = await TestAuthority.create();
  const { cert, key, ca } = await authority.issue("node-1");
  const tls = { ca: authority.text, cert: readFileSync(cert), key: readFileSync(key) };
  const args = (): string[] => ["--tls-cert", cert, "--tls-key", key, "--tls-ca", ca];
  const { host, respPort } = (await TestCluster.start({ nodes: 1, shards: 1, args, tls })).node("node-1");
  await writeThenRead(connectTls({ host, port: respPort, ...tls }));
});
