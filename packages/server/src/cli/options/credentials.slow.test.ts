import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { FakeServer, integer, OK } from "../../../../client/src/testing/fake-server.ts";
import { basicAuthorization } from "../../remote/address.ts";
import { register as registerAcl } from "../acl.ts";
import { register as registerCheck } from "../check.ts";
import { register as registerEvents } from "../events.ts";
import { register as registerKv } from "../kv.ts";
import { register as registerStatus } from "../status.ts";
import { runCli } from "../testing/run-cli.ts";
import { credentialsOf } from "./credentials.ts";

afterEach(() => vi.unstubAllEnvs());

/** Starts a fake server that requires a password. */
async function store(): Promise<FakeServer> {
  const server = await FakeServer.start((args) => {
    if (args[0] === "AUTH") return args[2] === "pw" ? OK : "-WRONGPASS invalid username-password pair\r\n";
    if (args[0] === "ACL" && args[1] === "LIST") return "*0\r\n";
    if (args[0] === "DEL") return integer(1);
    return OK;
  });
  onTestFinished(() => server.stop());
  return server;
}

test("flags override the environment, and a user without a password is an error", () => {
  expect(credentialsOf({}, {})).toBeUndefined();
  expect(credentialsOf({}, { SHERD_PASSWORD: "", SHERD_USER: "alice" })).toBeUndefined();
  expect(credentialsOf({}, { SHERD_PASSWORD: "pw" })).toEqual({ username: "default", password: "pw" });
  const environment = { SHERD_PASSWORD: "pw", SHERD_USER: "alice" };
  expect(credentialsOf({}, environment)).toEqual({ username: "alice", password: "pw" });
  expect(credentialsOf({ user: "bob", password: "x" }, environment)).toEqual({ username: "bob", password: "x" });
  expect(() => credentialsOf({ user: "bob" }, {})).toThrow(/--user needs a password/);
  expect(basicAuthorization({ username: "a", password: "b:c" })).toBe("Basic YTpiOmM=");
});

test("a subcommand authenticates before its first command", async () => {
  const server = await store();
  vi.stubEnv("SHERD_PASSWORD", "pw");
  expect(await runCli(registerKv, ["put", "k", "v", "--port", `${server.port}`, "--user", "alice"])).toMatchObject({
    code: 0,
  });
  expect(server.commands).toEqual(["AUTH alice pw", "AUTH alice pw", "SET k v"]);
});

test("a wrong password is reported as such", async () => {
  const server = await store();
  const { code, err } = await runCli(registerKv, ["get", "k", "--port", `${server.port}`, "--password", "no"]);
  expect(code).toBe(2);
  expect(err).toMatch(/SHERD_NOT_ADMITTED: RESP at 127\.0\.0\.1:\d+: WRONGPASS invalid username-password pair\./);
  // A shell reads this value from a file with Windows line endings.
  vi.stubEnv("SHERD_PASSWORD", "pw\r");
  expect((await runCli(registerKv, ["get", "k", "--port", `${server.port}`])).err).toMatch(
    /may contain an unintended character: its character 3 is U\+000D, which cannot be seen\./,
  );
});

test.each([
  ["get k", "SHERD_OPERATION_FAILED", 2, registerKv],
  ["events", "SHERD_OPERATION_FAILED", 2, registerEvents],
  ["check", "SHERD_CHECK_FAILED", 1, registerCheck],
  ["status", "SHERD_NOT_ADMITTED", 2, registerStatus],
])("without a password, '%s' reports %s and exits with %i, as 0.4.0 does", async (line, error, exitCode, register) => {
  const server = await FakeServer.start(() => "-NOAUTH Authentication required.\r\n");
  onTestFinished(() => server.stop());
  const { code, out, err } = await runCli(register, [...line.split(" "), "--url", `127.0.0.1:${server.port}`]);
  expect(out + err).toMatch(new RegExp(`^${error}: .*No password was given`, "s"));
  expect(code).toBe(exitCode);
});

test("acl load sends the users of a file with hashed passwords", async () => {
  const server = await store();
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = join(directory, "users.acl");
  writeFileSync(file, "user alice on >secret ~a* +get\nuser default off\n");
  expect(
    await runCli(registerAcl, ["acl", "load", file, "--passwords", "replace", "--port", `${server.port}`]),
  ).toEqual({
    code: 0,
    out: "Loaded 2 users.\n",
    err: "",
  });
  expect(server.commands).toEqual([
    "PING",
    expect.stringMatching(/^ACL SETUSER alice reset on #[0-9a-f]{64} ~a\* resetchannels -@all \+get$/),
    "ACL SETUSER default reset off resetchannels -@all",
  ]);
  writeFileSync(file, "user alice +nosuch\n");
  const refused = await runCli(registerAcl, ["acl", "load", file, "--port", `${server.port}`]);
  expect(refused).toMatchObject({ code: 2, err: expect.stringMatching(/users\.acl:1: Unknown command/) });
});
