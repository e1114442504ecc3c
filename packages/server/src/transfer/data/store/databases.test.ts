import { expect, onTestFinished, test } from "vitest";
import { array, bulk, FakeServer, OK } from "../../../../../client/src/testing/fake-server.ts";
import { readFunctions } from "../extras/functions.ts";
import { readUsers } from "../extras/users.ts";
import { databasesOf, surveyDatabases, totalKeys } from "./databases.ts";
import { Info } from "./info.ts";
import { Store } from "./store.ts";

const NOPERM = "-NOPERM no\r\n";
const upTo20 = (database: number): string => (database < 20 ? OK : "-ERR DB index is out of range\r\n");

/** Opens a server with keys in the databases 0, 3 and 17. SCAN finds them in its second step. */
async function open(replies: Readonly<Record<string, string>>, select = upTo20): Promise<Store> {
  const selected = new Map<number, number>();
  const server = await FakeServer.start(([name = "", argument], { id }) => {
    if (name === "SELECT") {
      const reply = select(Number(argument));
      if (reply === OK && select === upTo20) selected.set(id, Number(argument));
      return reply;
    }
    if (name !== "SCAN") return replies[name] ?? "-ERR unknown command\r\n";
    if (argument === "0") return array(bulk("7"), array());
    return array(bulk("0"), [0, 3, 17].includes(selected.get(id) ?? 0) ? array(bulk("a")) : array());
  });
  onTestFinished(() => server.stop());
  const store = await Store.open({ host: "127.0.0.1", port: server.port }, { timeoutMs: 5_000, notify() {} });
  onTestFinished(() => store.destroy());
  return store;
}

test.each([
  ["has no keyspace section", bulk("")],
  ["has only other sections", bulk("# Server\r\nrun_id:1\r\n")],
  ["has lines of another form", bulk("# Keyspace\r\ndb0:entries=4\r\n")],
  ["has a keyspace section of another form", bulk("# Keyspace\r\nkeys:4\r\n")],
  ["has not counted its keys", bulk("# Keyspace\r\ndb0:keys=0,expires=0\r\n")],
  ["is not a text", array()],
  ["is denied", NOPERM],
])("the databases are scanned if INFO %s", async (_, INFO) => {
  const store = await open({ INFO });
  expect((await surveyDatabases(store)).toRead).toEqual([0, 3, 17]);
  const counts = await databasesOf(store);
  expect([[...counts.keys()], totalKeys(counts)]).toEqual([[0, 3, 17], undefined]);
});

test.each(["# Keyspace\r\n", "# Server\r\na:1\r\n\r\n# Keyspace\r\n\r\n# Cluster\r\nb:1\r\n"])(
  "a keyspace section without lines shows that a server is empty: %j",
  (text) => expect(new Info(Buffer.from(text)).keyCounts()).toEqual(new Map()),
);

test.each([OK, "-ERR invalid database index.\r\n", "-ERR unknown command 'SELECT'\r\n"])(
  "a server that replies to every SELECT with %j has one database",
  async (reply) => expect((await surveyDatabases(await open({}, () => reply))).toRead).toEqual([0]),
);

test.each([NOPERM, "-ERR failure\r\n"])("a database does not count as empty after the reply %j", async (reply) => {
  await expect(surveyDatabases(await open({}, () => reply))).rejects.toThrow("does not tell which databases have keys");
});

test("a reply of another form is not an empty list of functions or users", async () => {
  const store = await open({ FUNCTION: OK, ACL: OK });
  await expect(readFunctions(store)).rejects.toThrow("where a list was expected");
  await expect(readUsers(store)).rejects.toThrow("where a list was expected");
});

test("only a server before Redis 7 has no functions because it lacks the command", async () => {
  const of = async (version: string) => readFunctions(await open({ HELLO: array(bulk("version"), bulk(version)) }));
  expect(await of("6.2.0")).toEqual({ texts: [] });
  expect(await of("7.2.0")).toMatchObject({ refusal: expect.stringContaining("unknown command") as string });
});
