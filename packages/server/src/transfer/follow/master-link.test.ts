import { readFileSync } from "node:fs";
import { RespConnection } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { bulk, FakeServer, OK } from "../../../../client/src/testing/fake-server.ts";
import { TestAuthority } from "../../platform/tls/testing/authority.ts";
import { LinkLost, MasterLink } from "./master-link.ts";

test.each([
  ["localhost", ["localhost", "localhost"]],
  ["127.0.0.1", []],
])("both kinds of connections to %s send the TLS server names %j", async (host, expected) => {
  const authority = await TestAuthority.create();
  const { cert, key } = await authority.issue("server");
  const names: string[] = [];
  const replies: Record<string, string> = { INFO: bulk("run_id:abc\r\n"), PSYNC: "+FULLRESYNC id 7\r\n" };
  const server = await FakeServer.start(([name = ""]) => replies[name] ?? OK, 0, {
    cert: readFileSync(cert),
    key: readFileSync(key),
    SNICallback(name, done) {
      names.push(name);
      done(null);
    },
  });
  onTestFinished(() => server.stop());
  const address = {
    host,
    port: server.port,
    tls: { ca: Buffer.from(authority.text), checkServerIdentity: () => undefined },
  };
  (await RespConnection.open(address)).destroy();
  const link = new MasterLink(address);
  onTestFinished(() => link.close());
  expect(await link.start(undefined, () => Promise.resolve(true))).toEqual({
    replicationId: "id",
    offset: 7,
    isFull: true,
    processId: "abc",
  });
  expect(names).toEqual(expected);
});

test("a server that is not the announced master is not asked for its data", async () => {
  const server = await FakeServer.start(([name]) => (name === "INFO" ? bulk("run_id:stranger\r\n") : OK));
  onTestFinished(() => server.stop());
  const link = new MasterLink({ host: "127.0.0.1", port: server.port });
  onTestFinished(() => link.close());
  await expect(link.start(undefined, (id) => Promise.resolve(id === "master"))).rejects.toThrow(LinkLost);
  expect(server.commands).toEqual(["INFO server"]);
});
