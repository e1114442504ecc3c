import { Command } from "commander";
import { expect, test } from "vitest";
import { resolveSettings, SETTINGS, type SettingName, settingNames } from "../daemon/settings/index.ts";
import { asJson, asText } from "./config.ts";
import { addSettingFlags, type SettingFlags } from "./options/settings.ts";

const resolved = (flags: SettingFlags, environment: Record<string, string> = {}) =>
  resolveSettings({ command: "node", flags, environment });

/** Parses a command line with commander. */
function parsed(...args: string[]): SettingFlags {
  const command = addSettingFlags(new Command(), settingNames("node"), "node").exitOverride();
  return command
    .configureOutput({ writeErr: () => {} })
    .parse(args, { from: "user" })
    .opts();
}

test("the table shows every setting with its value and source", () => {
  const lines = asText(resolved({ cacheMib: 3 }, { SHERD_NAME: "a" })).split("\n");
  expect(lines[0]).toMatch(/^SETTING +VALUE +FROM$/);
  expect(lines.find((line) => line.startsWith("cacheMib "))).toMatch(/^cacheMib +3 +--cache-mib$/);
  expect(lines.find((line) => line.startsWith("name "))).toMatch(/^name +a +SHERD_NAME$/);
  expect(lines.find((line) => line.startsWith("respPort "))).toMatch(/\(from the cluster file\) +default$/);
  expect(lines).toHaveLength(settingNames("node").length + 2);
});

test("--json shows the same settings", () => {
  const { command, settings } = JSON.parse(asJson(resolved({ cacheMib: 3 }))) as {
    command: string;
    settings: Record<SettingName, object>;
  };
  expect(command).toBe("node");
  expect(settings.cacheMib).toEqual({ value: 3, from: { kind: "flag", flag: "--cache-mib" } });
  expect(settings.respPort).toEqual({ value: null, from: { kind: "default" } });
});

test("secrets are not printed", () => {
  const secrets = settingNames("node").filter((name) => SETTINGS[name].secret === true);
  expect(secrets).not.toEqual([]);
  for (const name of secrets) {
    const found = resolved({ [name]: "open-sesame" });
    expect(asText(found)).toMatch(new RegExp(`^${name} +\\(secret\\) +--`, "m"));
    expect(asText(found) + asJson(found)).not.toContain("sesame");
  }
});

test("flags are validated while they are parsed, and omitted flags stay undefined", () => {
  expect(parsed()).toEqual({});
  expect(parsed("--cache-mib", "7", "--log-requests", "--seeds", "a:1,b:2")).toEqual({
    cacheMib: 7,
    logRequests: true,
    seeds: ["a:1", "b:2"],
  });
  expect(parsed("--no-log-requests")).toEqual({ logRequests: false });
  expect(() => parsed("--cache-mib", "0")).toThrow("Expected an integer from 1 to 65536, not 0.");
  expect(() => parsed("--cach-mib", "1")).toThrow("unknown option '--cach-mib'");
});
