import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { configurationPage } from "../../../../../scripts/generate-docs.mjs";
import * as cluster from "../../core/replication/cluster/index.ts";
import { Settings } from "../../core/service/admin/settings/index.ts";
import { savedWays } from "../../platform/testing/saved-ways.ts";
import * as settings from "./index.ts";
import {
  type CommandName,
  fromText,
  isValue,
  nodeEnvironment,
  requireSettings,
  resolveSettings,
  SETTINGS,
  type SettingName,
  type SettingValues,
  settingNames,
  sourceText,
  variableName,
} from "./index.ts";

function fileWith(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "sherd.yaml");
  writeFileSync(path, text);
  return path;
}

interface Given {
  readonly flags?: SettingValues;
  readonly environment?: Record<string, string>;
  readonly file?: string;
  readonly command?: CommandName;
}

const resolved = ({ flags = {}, environment = {}, file, command = "node" }: Given) =>
  resolveSettings({ command, flags, environment, file });

/** Returns the value and source of one setting. */
function force(given: Given, name: SettingName): unknown[] {
  const found = resolved(given).all.find((one) => one.name === name);
  return found === undefined ? [] : [found.value, sourceText(found.source)];
}

/** Returns the error lines for a file, without its directory and without the advice. */
function refusal(text: string, command: CommandName = "node"): string[] {
  const path = fileWith(text);
  try {
    resolved({ file: path, command });
  } catch (error) {
    const { detail } = error as { detail: string };
    return detail
      .replaceAll(path, "sherd.yaml")
      .split("\n")
      .map((line) => line.trim())
      .filter((line) => line !== "");
  }
  return [];
}

test("a flag overrides a variable, a variable overrides the file, and the file overrides the default", () => {
  const file = fileWith("# about memory\ncacheMib: 3\n");
  const environment = { SHERD_CACHE_MIB: "2" };
  expect(force({ flags: { cacheMib: 1 }, environment, file }, "cacheMib")).toEqual([1, "--cache-mib"]);
  expect(force({ environment, file }, "cacheMib")).toEqual([2, "SHERD_CACHE_MIB"]);
  expect(force({ file }, "cacheMib")).toEqual([3, `${file}:2:11`]);
  expect(force({}, "cacheMib")).toEqual([undefined, "default"]);
  expect(force({ environment: { SHERD_CACHE_MIB: "", SHERD_CONFIG: file } }, "cacheMib")).toEqual([3, `${file}:2:11`]);
});

test("a negated flag overrides true in the file", () => {
  const file = fileWith("logRequests: true\n");
  expect(force({ file }, "logRequests")[0]).toBe(true);
  expect(force({ file, flags: { logRequests: false } }, "logRequests")[0]).toBe(false);
  expect(force({ file, environment: { SHERD_LOG_REQUESTS: "off" } }, "logRequests")[0]).toBe(false);
});

test("a file can set values of every type", () => {
  const file = fileWith(
    "cluster: cluster.json\nname: a\nhost: 10.0.0.1\nlisten: 0.0.0.0\nseeds:\n  - 10.0.0.2:7100\n  - '[::1]:7100'\nlogLevel: debug\n",
  );
  const { values } = resolved({ file });
  expect(values).toMatchObject({ name: "a", listen: "0.0.0.0", logLevel: "debug" });
  expect(values.seeds).toEqual(["10.0.0.2:7100", "[::1]:7100"]);
  // The path is relative to the file, not to the working directory.
  expect(values.cluster).toBe(join(file, "..", "cluster.json"));
});

test("all problems in a file are reported at once, with line and column", () => {
  expect(refusal("name: a\ncachMib: 3\nlogLevel: loud\n  \nhttpPort: 70000\nmaxInflight:\nseeds: [a]\n")).toEqual([
    'sherd.yaml:2:1: unknown setting "cachMib"; did you mean cacheMib?',
    'sherd.yaml:3:11: logLevel: expected one of debug, info, warn, error, not "loud"',
    "sherd.yaml:5:11: httpPort: expected an integer from 0 to 65535, not 70000",
    "sherd.yaml:6:13: maxInflight: expected an integer from 1 to 65536, not null",
    'sherd.yaml:7:8: seeds: expected addresses such as 10.0.0.2:7100, not ["a"]',
  ]);
  expect(refusal("host: 0.0.0.0\n")).toEqual([
    'sherd.yaml:1:7: host: an address that other hosts can reach, not "0.0.0.0".',
  ]);
  expect(refusal("cache-mib: 3\n")).toEqual(['sherd.yaml:1:1: unknown setting "cache-mib"; did you mean cacheMib?']);
  expect(refusal("colour: red\n")).toEqual(['sherd.yaml:1:1: unknown setting "colour".']);
});

test("a malformed file is rejected", () => {
  expect(refusal("name: [a\n")[0]).toMatch(/^sherd\.yaml:\d:\d: invalid YAML \(/);
  expect(refusal("name: a\nname: b\n")).toEqual(["sherd.yaml:2:1: invalid YAML (duplicate key): keep one of them."]);
  expect(refusal("- a\n")).toEqual([
    "sherd.yaml:1:1: expected lines such as `cacheMib: 128`, with an ordinary space after the colon.",
  ]);
  expect(refusal("")).toEqual([]);
  expect(refusal("# nothing yet\n")).toEqual([]);
  expect(() => resolved({ file: "/nowhere/sherd.yaml" })).toThrow(/\/nowhere\/sherd\.yaml cannot be read/);
});

test("a file works in every supported encoding, and an invalid byte is refused", () => {
  const file = fileWith("");
  const text = "# für alle\ncacheMib: 3\nlogRequests: true\nseeds:\n  - 10.0.0.2:7100\nrequirePass: café 12\n";
  const values = { cacheMib: 3, logRequests: true, seeds: ["10.0.0.2:7100"], requirePass: "café 12" };
  for (const [way, bytes] of savedWays(text)) {
    writeFileSync(file, bytes);
    const { values: read, warnings } = resolved({ file });
    expect(read, way).toMatchObject(values);
    expect(warnings, way).toEqual([]);
  }
  writeFileSync(file, Buffer.from(text, "latin1"));
  expect(() => resolved({ file })).toThrow(/sherd\.yaml: it is not valid UTF-8/);
});

test("a value that YAML parses as a number or keyword is converted to the setting's type", () => {
  const valuesOf = (text: string): SettingValues => resolved({ file: fileWith(text) }).values;
  for (const password of ["123456", "0123", "1e3", "0x1F", "true", "yes", "2024-01-01", "1_000", ".5"]) {
    expect(valuesOf(`requirePass: ${password}\n`).requirePass).toBe(password);
  }
  expect(valuesOf("name: 007\n").name).toBe("007");
  expect(valuesOf("cacheMib: '128'\nlogRequests: yes\nseeds: a:1, b:2\nlogLevel: debug\u00a0\n")).toMatchObject({
    cacheMib: 128,
    logRequests: true,
    seeds: ["a:1", "b:2"],
    logLevel: "debug",
  });
});

test("a password that YAML would misread is rejected and not printed", () => {
  const passwords = ["~", "#s3cret", "&s3cret", "&s3 cret", "*s3cret", "!s3cret", "!s3 cret", "%s3cret", "@s3cret"];
  for (const password of [...passwords, "s3: cret", '"s3\\cret"', "[s3cret", "{s3cret}", ">s3cret"]) {
    const [first = "", ...others] = refusal(`name: a\nrequirePass: ${password}\ncacheMib: 3\n`);
    expect(first, password).toMatch(/^sherd\.yaml:[23]:\d+: .*(quotation mark|single quotes|string of 1 to|must be)/);
    expect(first + others.join(), password).not.toMatch(/s3|cret/);
  }
  // The parser misses a closing quote at the end of the file.
  for (const password of ["'s3cret", '"s3cret']) {
    expect(refusal(`name: a\nrequirePass: ${password}\ncacheMib: 3\n`)).toEqual([
      "sherd.yaml:4:1: invalid YAML (missing char): close all quotes and brackets, use ordinary spaces, and put a string with special YAML characters in single quotes.",
    ]);
  }
});

test("a no-break space in place of a space is refused", () => {
  expect(refusal("name: a\ncacheMib:\u00a0128\n")[0]).toMatch(/^sherd\.yaml:2:1: .* ordinary spaces/);
  expect(refusal("\ncacheMib:\u00a0128\n")[0]).toMatch(/^sherd\.yaml:2:1: .* an ordinary space/);
  expect(refusal("\u00a0cacheMib: 128\n")).toEqual([
    'sherd.yaml:1:1: unknown setting "\u00a0cacheMib": its character 1 is U+00A0, which cannot be seen.',
  ]);
});

test("a password is used verbatim, with a warning about invisible characters", () => {
  const file = fileWith("requirePass: s3\u00a0cret\n");
  expect(resolved({ file })).toMatchObject({
    values: { requirePass: "s3\u00a0cret" },
    warnings: [
      `${file}:1:14: requirePass may contain an unintended character: its character 3 is U+00A0, which cannot be seen`,
    ],
  });
  const environment = { SHERD_REQUIRE_PASS: "s3cret\r" };
  expect(resolved({ environment })).toMatchObject({
    values: { requirePass: "s3cret\r" },
    warnings: [
      "SHERD_REQUIRE_PASS: requirePass may contain an unintended character: its character 7 is U+000D, which cannot be seen",
    ],
  });
});

test("variables from a file with Windows line endings are accepted", () => {
  const environment = {
    SHERD_CACHE_MIB: "3\r",
    SHERD_DATA: "/no-such/data\r",
    SHERD_NAME: "\r",
    SHERD_LOG_LEVEL: "warn\r",
  };
  const { values } = resolved({ environment });
  expect(values).toMatchObject({ cacheMib: 3, data: "/no-such/data", logLevel: "warn" });
  expect(values.name).toBeUndefined();
});

test("~ is the home directory in files, variables and flags", () => {
  const data = join(homedir(), "no-such/data");
  expect(force({ file: fileWith("data: ~/no-such/data\n") }, "data")[0]).toBe(data);
  expect(force({ environment: { SHERD_DATA: "~/no-such/data" } }, "data")[0]).toBe(data);
  expect(force({ flags: { data: "~/no-such/data" } }, "data")[0]).toBe(data);
  expect(settings.checkSettings({ data: "~/no-such/data" })).toEqual({ data });
  expect(() => resolved({ file: "~/no-such/sherd.yaml" })).toThrow(join(homedir(), "no-such/sherd.yaml"));
});

test("a setting of another command is rejected", () => {
  expect(refusal("nodes: 5\n", "node")).toEqual(["sherd.yaml:1:1: nodes is a setting of `sherd start` only."]);
  expect(refusal("nodes: 5\n", "start")).toEqual([]);
});

test("the error for an invalid variable names it", () => {
  expect(() => resolved({ environment: { SHERD_CACHE_MIB: "1e3" } })).toThrow(
    'SHERD_CONFIG_INVALID: SHERD_CACHE_MIB: expected an integer from 1 to 65536, not "1e3".',
  );
});

test("an embedded node refuses the settings that only `sherd start` acts on", () => {
  expect(() => settings.checkSettings({ nodes: 3 })).toThrow("nodes is a setting of `sherd start` only");
  expect(() => settings.checkSettings({ replicas: 3 })).toThrow("replicas is a setting of `sherd start` only");
});

test("the error for a missing setting names its flag and its variable", () => {
  expect(() => requireSettings(resolved({ flags: { name: "a" } }))).toThrow(
    "cluster is not set: use --cluster, SHERD_CLUSTER or a configuration file",
  );
  expect(() => requireSettings(resolved({ flags: { name: "a" }, environment: { SHERD_CLUSTR: "c" } }))).toThrow(
    "unknown environment variable SHERD_CLUSTR; did you mean SHERD_CLUSTER?",
  );
  requireSettings(resolved({ flags: { name: "a", cluster: "c" } }));
  requireSettings(resolved({ command: "start" }));
});

test("`sherd start` passes on the settings of every node, but not those of the cluster", () => {
  const file = fileWith("cacheMib: 7\nhost: 10.0.0.9\n");
  const environment = { PATH: "/bin", SHERD_RESP_PORT: "7000", SHERD_CONFIG: file, SHERD_GRPC_DEADLINE_MS: "250" };
  const start = resolved({ command: "start", environment, flags: { logRequests: true } });
  expect(nodeEnvironment(start, environment)).toEqual({
    PATH: "/bin",
    SHERD_CACHE_MIB: "7",
    SHERD_GRPC_DEADLINE_MS: "250",
    SHERD_LOG_REQUESTS: "true",
  });
});

test("every setting has unique names and a valid default, and round-trips through text", () => {
  const variables = new Set(settingNames().map(variableName));
  expect(variables.size).toBe(settingNames().length);
  for (const name of settingNames()) {
    const { default: value, requiredBy, commands } = SETTINGS[name] as settings.Setting;
    for (const command of commands) {
      expect(requiredBy ?? settings.defaultText(name, command), `${name} for ${command}`).toBeDefined();
    }
    if (value === undefined) continue;
    const validated = fromText(name, settings.textOf(value));
    expect(isValue(validated) && validated.value, name).toEqual(value);
  }
});

test("docs/run/configuration.md matches the table", () => {
  const committed = readFileSync(new URL("../../../../../docs/run/configuration.md", import.meta.url), "utf8");
  expect(committed, "stale; run `node scripts/generate-docs.mjs`").toBe(
    configurationPage(settings, { ...cluster, Settings }),
  );
});

test("the error for an address quotes no password of a URL", () => {
  for (const line of ["host: redis://me:hunter2@db1", 'join: ["me:hunter2@db1:7100"]'])
    expect(refusal(`${line}\n`).join()).toMatch(/^(?!.*hunter2).*"\.\.\.@db1/);
});

test("a redis.conf is recognized, and no value of it is quoted", () => {
  expect(refusal("# Note: old\nbind 127.0.0.1 -::1\nport 6379\nhz 10\nrequirepass a: secret\n")).toEqual([
    expect.stringContaining("sherd.yaml looks like a redis.conf"),
    "sherd.yaml:2: bind: use listen",
    "sherd.yaml:3: port: use respPort",
    "sherd.yaml:5: requirepass: use requirePass",
  ]);
  expect(refusal("requirePass secret\n").join()).toContain("expected lines such as");
  expect(refusal("requirePass: >-\n  port wine\n")).toEqual([]);
});

test("a name of Redis gets the counterpart that the command has", () => {
  expect(refusal("bind: a\n", "start")).toEqual(['sherd.yaml:1:1: unknown setting "bind"; use host.']);
  expect(refusal("port: 1\n", "machine").join()).toContain("use respPort of `sherd node`");
  expect(refusal("maxMemory: 1gb\n").join()).toMatch(/memoryMib.*max-data-size/);
  expect(() => resolved({ environment: { SHERD_PORT: "1" } })).toThrow("SHERD_PORT; use SHERD_RESP_PORT");
});

test.each([`\${PW}`, `a\${PW:-b}`, "$PW", "$(PW)", "{{ PW }}", "%PW%"])(
  "%s is taken literally, with a warning",
  (text) => {
    const file = fileWith(`requirePass: '${text}:x'\ndata: '${text}/a'\n`);
    const { values, warnings } = resolved({ file });
    expect(values.requirePass).toBe(`${text}:x`);
    expect(warnings).toEqual([
      expect.stringMatching(/data .* literally/),
      expect.stringMatching(/literally.*SHERD_REQUIRE_PASS/),
    ]);
    expect(warnings.join().replaceAll(file, "")).not.toContain("PW");
    expect(refusal(`respPort: '${text}'\n`).join()).toContain("taken literally");
  },
);

test.each([`\${PW}`, `\${PW:-b}`, "$PW", "$(PW)", "{{ PW }}", "%PW%"])("the password %s is refused", (text) => {
  expect(refusal(`requirePass: '${text}'\n`).join()).toContain("the name of a variable");
  expect(() => resolved({ environment: { SHERD_REQUIRE_PASS: text } })).toThrow("the name of a variable");
});

test("a dollar sign within a password causes no warning", () => {
  for (const requirePass of ["pa$$word", "$2b$10$abc", "a$B"])
    expect(resolved({ flags: { requirePass } }).warnings).toEqual([]);
});
