import { expect, test } from "vitest";
import { chooseListenHosts, type HostNetwork, type ListenRequest } from "./listen-hosts.ts";

const NAMES: Readonly<Record<string, string>> = { db1: "127.0.1.1", db2: "10.0.0.2", db3: "10.0.0.3" };
const network: HostNetwork = {
  resolve: async (host) => (/^\d/.test(host) ? host : NAMES[host]),
  sourceFor: async (address) => (address.startsWith("10.") ? "10.0.0.1" : undefined),
  ownAddresses: () => ["10.0.0.1", "192.0.2.1"],
};
const files = { cert: "cert", key: "key", ca: "ca" };
const tls = { peers: files, clients: { files, clientAuth: "no" } } as const;
const choose = (change: Partial<ListenRequest>, on = network) =>
  chooseListenHosts({ host: "db1", peers: ["db2", "db3"], tls, hasPasswords: true, ...change }, on);

test.for<[string, Partial<ListenRequest>]>([
  ["passwords", {}],
  ["client certificates", { hasPasswords: false, tls: { peers: files, clients: { files, clientAuth: "require" } } }],
  ["one unknown peer", { peers: ["unknown", "db3"] }],
])("a node with TLS and %s adds only the address that leads to its peers", async ([, change]) => {
  expect(await choose(change)).toEqual({ hosts: ["10.0.0.1", "db1"] });
});

test("a protected node that finds no peer yet listens on all interfaces, if it has any", async () => {
  expect(await choose({ peers: ["unknown"] })).toEqual({ hosts: ["10.0.0.1", "192.0.2.1", "db1"] });
  const offline = await choose({ peers: ["unknown"] }, { ...network, ownAddresses: () => [] });
  expect(offline).toEqual({ hosts: ["db1"], warning: expect.stringContaining("no other address") });
});

test.for<[string, Partial<ListenRequest>]>([
  ["no TLS", { tls: undefined }],
  ["no TLS for clients", { tls: { peers: files } }],
  ["no TLS for peers", { tls: { clients: tls.clients } }],
  ["anonymous clients", { hasPasswords: false }],
  ["only local peers", { peers: ["db1", "127.0.0.1"] }],
  ["no peers", { peers: [] }],
])("a node with %s stays on loopback, and says why", async ([, change]) => {
  const warning: unknown = expect.stringMatching(/db1 resolves to the loopback address 127\.0\.1\.1.*\/etc\/hosts/);
  expect(await choose(change)).toEqual({ hosts: ["db1"], warning });
});

test.for<Partial<ListenRequest> & { host: string }>([
  { host: "localhost" },
  { host: "127.0.1.1" },
  { host: "db2" },
  { host: "unknown" },
  { host: "db1", peers: ["db1"], tls: undefined },
])("a node with %j listens on its host without a warning", async (change) => {
  expect(await choose(change)).toEqual({ hosts: [change.host] });
});
