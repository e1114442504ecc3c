import dns from "node:dns";
import { inspect } from "node:util";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ClusterConnections, type ConnectOptions, connect, RespConnection } from "./index.ts";
import { FakeServer, OK } from "./testing/fake-server.ts";
import { FakeStore } from "./testing/fake-store.ts";

const PASSWORD = /hunter/i;
const printed = (value: unknown): string => inspect(value, { depth: null, showHidden: true, getters: true });
const failureOf = (result: Promise<unknown>): Promise<unknown> =>
  result.then(
    () => expect.fail("no error"),
    (error) => error,
  );

/** The names that the client has tried to resolve. None reaches a real resolver. */
let lookups: string[];
beforeEach(() => {
  lookups = [];
  const original = dns.lookup;
  const lookup = (name: string, ...rest: unknown[]): void => {
    // A server looks up even an IP address before it listens.
    if (name === "127.0.0.1") return Reflect.apply(original, dns, [name, ...rest]);
    const done = rest.at(-1) as (error: Error) => void;
    lookups.push(name);
    process.nextTick(done, new Error(`getaddrinfo ENOTFOUND ${name}`));
  };
  const spy = vi.spyOn(dns, "lookup").mockImplementation(lookup as never);
  return () => spy.mockRestore();
});

test.each<unknown>([
  ...[
    "redis://app:Hunter2@db.invalid:6379",
    "redis://app:Hunter2@db.invalid:6379/0",
    "app:Hunter2@db.invalid:6379",
    "Hunter2@db.invalid:6379",
    "app:Hunter2",
    "app:Hunter2:6379",
    "[app:Hunter2]:6379",
    "db.invalid:6379,password=Hunter2",
    "db.invalid?password=Hunter2:6379",
    new URL("redis://app:Hunter2@db.invalid:6379"),
  ].map((address) => ({ addresses: [address] })),
  { addresses: "redis://app:Hunter2@db.invalid:6379" },
  "redis://app:Hunter2",
  "redis://app:Hunter:2",
  "redis://app:Hunter:two",
  "redis://app:Hunter2%40db.invalid:6379",
  "redis://app:Hunter2 db.invalid:6379",
  "redis://[app:Hunter2]",
  "redis://db.invalid;password=Hunter2",
  "app:Hunter2@db.invalid:6379",
])("%j is refused without showing or resolving the password", async (where) => {
  const error = await failureOf(connect(where as ConnectOptions));
  expect(error).toBeInstanceOf(RangeError);
  expect(printed(error)).not.toMatch(PASSWORD);
  expect(lookups).toEqual([]);
});

test.each<unknown>([
  { addresses: ["db.invalid:7379", "redis://app:Hunter2@db.invalid:6379"] },
  "redis://db.invalid:6379,password=Hunter2",
])("in %j, the invalid host is skipped with a warning", async (where) => {
  const warn = vi.spyOn(process, "emitWarning").mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  const error = await failureOf(connect(where as ConnectOptions));
  expect(error).toMatchObject({ code: "SHERD_CLIENT_NO_SLOTS" });
  expect(warn.mock.calls).toEqual([[expect.stringContaining("addresses[1]"), expect.anything()]]);
  expect(printed([error, warn.mock.calls])).not.toMatch(PASSWORD);
  expect(lookups).toEqual(["db.invalid"]);
});

test("a second object of options is not ignored", async () => {
  const twoObjects = connect({ addresses: ["db.invalid:7379"], pasword: "" } as never, { timeoutMs: 1 });
  await expect(twoObjects).rejects.toThrow(TypeError);
});

test("host names of every kind still reach the resolver", async () => {
  const hosts = ["db_1.invalid", "db-2.invalid.", "bücher.invalid"];
  await failureOf(connect({ addresses: hosts.map((host) => ` ${host}:7379`) }));
  expect(lookups).toEqual(hosts);
});

test("the low-level classes neither show nor resolve a URL that is given as a host", async () => {
  const address = { host: "redis://app:Hunter2@db.invalid", port: 6379 };
  const connection = new RespConnection(address);
  await using cluster = new ClusterConnections({ seeds: [address] });
  const errors = [await failureOf(connection.whenOpen()), await failureOf(cluster.refresh())];
  expect(errors).toMatchObject([{ code: "SHERD_CLIENT_CONNECT" }, { code: "SHERD_CLIENT_NO_SLOTS" }]);
  expect(printed([errors, connection, cluster])).not.toMatch(PASSWORD);
  expect(lookups).toEqual([]);
});

test.each([
  "ERR unknown command 'AUTH', with args beginning with: 'app' 'Hunter' ",
  "ERR Syntax error in HELLO option 'Hunter2'",
])("the reply %s is reported without the password", async (reply) => {
  const server = await FakeServer.start(() => `-${reply}\r\n`);
  onTestFinished(() => server.stop());
  const text = printed(await failureOf(connect(`redis://app:Hunter2@127.0.0.1:${server.port}`)));
  expect(text).toContain(reply.slice(0, 26));
  expect(text).not.toMatch(PASSWORD);
});

test("a client, its hooks and its errors do not show the password", async () => {
  const store = await FakeStore.start();
  onTestFinished(() => store.stop());
  store.fault = ([name]) => (name === "AUTH" ? OK : name === "GET" ? "-NOPERM no\r\n" : undefined);
  const seen: unknown[] = [];
  const onCall =
    (...start: unknown[]) =>
    (end: unknown) =>
      void seen.push(start, end);
  const client = await connect({ addresses: store.addresses, password: "Hunter2", hooks: { onCall } });
  onTestFinished(() => client.destroy());
  const error = await failureOf(client.get("k"));
  expect(seen).toHaveLength(2);
  expect(printed([client, client.scan(), error, seen])).not.toMatch(PASSWORD);
});
