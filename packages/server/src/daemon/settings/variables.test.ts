import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import { loadProgram } from "../../cli/program.ts";
import { checkVariables } from "./check-variables.ts";
import { type CommandName, resolveSettings, SETTINGS, settingNames, variableName } from "./index.ts";
import { type Environment, OTHER_VARIABLES } from "./variables.ts";

const COMMANDS: readonly CommandName[] = ["node", "start", "machine"];
const valuesOf = (command: CommandName, environment: Environment) =>
  resolveSettings({ command, flags: {}, environment }).values;

async function expectAccepted(environment: Environment): Promise<void> {
  for (const command of COMMANDS) expect(valuesOf(command, environment)).toEqual(valuesOf(command, {}));
  await checkVariables(environment);
}

test.each([
  ["SHERD_REQUIREPASS", "SHERD_REQUIRE_PASS"],
  ["SHERD_CAHCE_MIB", "did you mean SHERD_CACHE_MIB?"],
  ["SHERD_ULR", "did you mean SHERD_URL?"],
  ["SHERD_CLIENTCA", "did you mean SHERD_CLIENT_CA?"],
  ["SHERD_ANYTHING", "unset it"],
])("%s is refused, without its value", async (variable, advice) => {
  const environment = { [variable]: "tcp://secret:1" };
  const checks = COMMANDS.map((command) => async () => valuesOf(command, environment));
  for (const check of [...checks, () => checkVariables(environment)]) {
    const message = await check().then(String, String);
    expect(message).toContain(`SHERD_CONFIG_INVALID: unknown environment variable ${variable};`);
    expect(message).toContain(advice);
    expect(message).not.toContain("secret");
  }
});

test("empty variables and those of other commands are accepted", async () => {
  const others = OTHER_VARIABLES.filter((name) => name !== "SHERD_CONFIG").map((name) => [name, "1"]);
  await expectAccepted({ ...Object.fromEntries(others), SHERD_ANYTHING: "", SHERD_OTHER: "\r", SHERDS: "1" });
  await checkVariables(Object.fromEntries(settingNames().map((name) => [variableName(name), "1"])));
  expect(valuesOf("node", { SHERD_NODES: "5" })).toEqual(valuesOf("node", {}));
});

const COLLIDING = settingNames()
  .filter((name) => SETTINGS[name].type === "port")
  .map((name) => variableName(name).replace(/_PORT$/, ""));

test.each(["SHERD", "SHERD_HEADLESS", ...COLLIDING])("the variables of the Service %s have no effect", (service) =>
  expectAccepted({
    [`${service}_SERVICE_HOST`]: "10.0.0.1",
    [`${service}_SERVICE_PORT`]: "6379",
    [`${service}_SERVICE_PORT_RESP`]: "6379",
    [`${service}_PORT`]: "tcp://[fd00::1]:6379",
    [`${service}_PORT_6379_TCP`]: "tcp://10.0.0.1:6379",
    [`${service}_PORT_6379_TCP_PROTO`]: "tcp",
    [`${service}_PORT_6379_TCP_PORT`]: "6379",
    [`${service}_PORT_6379_SCTP_ADDR`]: "10.0.0.1",
  }),
);

test("every variable in the files for deployment is known", async () => {
  const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
  const namesIn = (path: string): string[] => readFileSync(path, "utf8").match(/\bSHERD_[A-Z_]*[A-Z]\b/g) ?? [];
  const errorCodes = namesIn(source("../../core/base/errors.ts"));
  const names = ["../../../../../deploy", "../../setup"]
    .map(source)
    .flatMap((folder) => readdirSync(folder, { recursive: true, encoding: "utf8" }).map((file) => join(folder, file)))
    .filter((path) => statSync(path).isFile())
    .flatMap(namesIn)
    .filter((name) => !errorCodes.includes(name));
  expect(names).toContain("SHERD_PROXY_OPTIONS");
  await checkVariables(Object.fromEntries(names.map((name) => [name, "1"])));
});

test.each(["put key value", "status", "copy --from a --to b", "cluster upgrade", "machine shutdown"])(
  "`sherd %s` refuses an unknown variable before it connects",
  async (line) => {
    vi.stubEnv("SHERD_ULR", "redis://127.0.0.1:1");
    const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    onTestFinished(() => {
      vi.unstubAllEnvs();
      write.mockRestore();
    });
    const args = line.split(" ");
    const program = await loadProgram(args[0]);
    program.hook("preAction", () => expect.unreachable());
    await expect(program.parseAsync(args, { from: "user" })).rejects.toThrow("did you mean SHERD_URL?");
  },
);

test("the tests' own variables stay readable, but do not reach a child process", () => {
  const hide = new URL("../../../../../scripts/hide-test-variables.ts", import.meta.url);
  const register = new URL("../../../../../scripts/sources/register.mjs", import.meta.url);
  const script = `await import("${hide.href}");
    const { execSync } = await import("node:child_process");
    console.log(process.env.SHERD_REQUIRE_REDIS, String(execSync("echo $SHERD_REQUIRE_REDIS$SHERD_REQUIRE_PASS")));`;
  const env = { ...process.env, SHERD_REQUIRE_REDIS: "1", SHERD_REQUIRE_PASS: "kept" };
  const args = ["--import", register.href, "--input-type=module", "--eval", script];
  expect(execFileSync(process.execPath, args, { env, encoding: "utf8" }).trim()).toBe("1 kept");
});
