import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../../base/index.ts";
import { errorReply } from "../../../execution/commands/index.ts";
import type { RdbJob, RemoteResult, Transfers } from "../../admin/index.ts";
import { world } from "../testing/world.ts";

/** A node whose outgoing commands wait until the test answers them. */
function setUp() {
  const calls: { readonly line: string; readonly done: (result: RemoteResult) => void }[] = [];
  const jobs: RdbJob[] = [];
  const state = { open: 0, cancelled: 0 };
  const transfers: Transfers = {
    connect() {
      state.open += 1;
      // A string's payload has two bytes before its text, and ten after it.
      const shown = (word: Uint8Array, at: number): string => latin1(at === 3 ? word.subarray(2, -10) : word);
      return {
        call: (command, done) => void calls.push({ line: command.map(shown).join(" "), done }),
        close: () => void (state.open -= 1),
      };
    },
    exportRdb(job) {
      jobs.push(job);
      return () => void (state.cancelled += 1);
    },
  };
  const all = world({}, { transfers });
  const answer = (line: string, result: RemoteResult = { status: "done" }): void => {
    const call = calls.shift();
    expect(call?.line).toBe(line);
    call?.done(result);
    all.node.iterate();
  };
  return { ...all, other: all.another(), answer, jobs, state };
}

const MIGRATE = ["MIGRATE", "target", "6379"];

test("MIGRATE deletes each key once the target has it, and goes on after one that is refused", () => {
  const { client, other, answer, state } = setUp();
  expect(client.ask(...MIGRATE, "a", "0", "100")).toBe("NOKEY");
  other.ask("MSET", "a", "x", "b", "y");
  client.send(...MIGRATE, "", "3", "100", "AUTH2", "user", "keys", "KEYS", "a", "none", "b");
  answer("AUTH user keys");
  answer("SELECT 3");
  answer("RESTORE a 0 x", { status: "refused", text: "BUSYKEY no" });
  expect(other.ask("GET", "b")).toBe("y");
  answer("RESTORE b 0 y");
  expect(client.take()).toEqual(["-ERR Target instance replied with error: BUSYKEY no"]);
  expect(other.ask("MGET", "a", "b")).toEqual(["x", null]);
  expect(state.open).toBe(0);
});

test("a write during MIGRATE is not lost", () => {
  const { client, other, answer } = setUp();
  other.ask("SET", "a", "old");
  client.send(...MIGRATE, "a", "0", "100");
  answer("SELECT 0");
  other.ask("SET", "a", "new");
  answer("RESTORE a 0 old");
  expect(other.ask("GET", "a")).toBe("new");
  answer("RESTORE a 0 new REPLACE");
  expect(client.take()).toEqual(["OK"]);
  expect(other.ask("GET", "a")).toBe(null);
});

test("MIGRATE keeps the keys if the target does not answer, and hides its password", () => {
  const { client, other, answer } = setUp();
  other.ask("MSET", "a", "x", "b", "y");
  other.ask("CONFIG", "SET", "slowlog-log-slower-than", "0");
  client.send(...MIGRATE, "", "0", "100", "AUTH", "secret", "KEYS", "a", "b");
  answer("AUTH secret");
  answer("SELECT 0");
  answer("RESTORE a 0 x", { status: "lost", text: "timeout" });
  expect(client.take()).toEqual([expect.stringMatching(/^-IOERR/)]);
  expect(other.ask("EXISTS", "a", "b")).toBe(2);
  expect(JSON.stringify(other.ask("SLOWLOG", "GET"))).toMatch(/^(?!.*secret).*"MIGRATE","\(redacted\)"/);
});

test("SYNC serves one `redis-cli --rdb` at a time, and no replica", () => {
  const { client, other, node, jobs } = setUp();
  expect(client.ask("SYNC")).toMatch(/sherd has no Redis replicas/);
  for (const one of [client, other]) expect(one.ask("REPLCONF", "capa", "eof", "rdb-only", "1")).toBe("OK");
  client.send("SYNC");
  expect(other.ask("SYNC")).toMatch(/already sending/);
  jobs[0]?.done("no quorum");
  node.iterate();
  expect(client.take()).toEqual(["-ERR the export failed: no quorum"]);

  let sent = "";
  other.write = (bytes) => Boolean((sent += latin1(bytes)));
  other.send("SYNC");
  jobs[1]?.output.write(latin1Bytes("file"));
  jobs[1]?.done(undefined);
  expect(sent).toMatch(/^\$EOF:(\w{40})\r\nfile\1$/);
  expect(other.closed).toBe(true);
});

test("MIGRATE does not reply with an error that clients retry once it has moved a key", () => {
  const { node, client, other, answer } = setUp();
  other.ask("MSET", "a", "x", "b", "y");
  node.reply = ({ args }) => (latin1(args[0]!) === "a" ? errorReply("CLUSTERDOWN", "No leader") : undefined);
  expect(client.ask(...MIGRATE, "a", "0", "100")).toBe("-CLUSTERDOWN No leader");
  client.send(...MIGRATE, "", "0", "100", "KEYS", "a", "b");
  answer("SELECT 0");
  answer("RESTORE b 0 y");
  expect(client.take()).toEqual([expect.stringMatching(/^-ERR the target has received .*: CLUSTERDOWN No leader$/)]);
});

test("WAIT covers the deletions of MIGRATE", () => {
  const { node, client, other, answer } = setUp();
  other.ask("SET", "a", "x");
  client.send(...MIGRATE, "a", "0", "100");
  answer("SELECT 0");
  answer("RESTORE a 0 x");
  node.holding = () => ({ applied: 10, own: 10, matched: [10, 9] });
  client.send("WAIT", "0", "100");
  expect(client.take()).toEqual(["OK", 1]);
});
