import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Glob } from "../../core/base/index.ts";
import { type LiveSetting, Settings } from "../../core/service/admin/settings/index.ts";
import { nodeOptions } from "../node-options.ts";
import { adviceForRedisName, nodeEnvironment, resolveSettings, SETTINGS, type SettingName } from "./index.ts";
import { PARAMETERS } from "./parameters.ts";
import type { ParameterValues } from "./values.ts";

function fileWith(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-parameters-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "sherd.yaml"), text);
  return join(directory, "sherd.yaml");
}

const extremesOf = ({ range, choices }: LiveSetting): string[] =>
  (range ?? choices ?? ["1 99.5", "99", ""]).map(String);

test.for(PARAMETERS.map((one) => [one.names[0] as string, one] as const))(
  "%s can be made permanent, under the name that CONFIG REWRITE gives",
  ([name, parameter]) => {
    for (const value of extremesOf(parameter).filter((one) => one !== parameter.get())) {
      const running = new Settings("", "");
      running.apply([[name, value]]);
      const lines = running.unsavedLines();
      expect(lines).toEqual([`${parameter.startupName}: ${value || '""'}`]);
      // The way through `sherd start` covers the file and the variable.
      const start = resolveSettings({ command: "start", flags: {}, environment: {}, file: fileWith(lines.join("\n")) });
      const environment = { ...nodeEnvironment(start, {}), SHERD_NAME: "a", SHERD_CLUSTER: "cluster.json" };
      const { values } = resolveSettings({ command: "node", flags: {}, environment, file: undefined });
      const restarted = new Settings("", "");
      restarted.start(nodeOptions(values, false).parameters ?? []);
      expect(restarted.matching([new Glob(name)])).toEqual([[name, value]]);
      expect(restarted.unsavedLines()).toEqual([]);
    }
    expect(adviceForRedisName(name, "node")).toBe(`use ${parameter.startupName}`);
  },
);

test("the type of the settings lists every parameter", () => {
  const typed: Record<keyof ParameterValues, "integer" | "choice" | "text"> = {
    timeout: "integer",
    tcpKeepalive: "integer",
    trackingTableMaxKeys: "integer",
    maxclients: "integer",
    slowlogLogSlowerThan: "integer",
    slowlogMaxLen: "integer",
    commandlogRequestLargerThan: "integer",
    commandlogLargeRequestMaxLen: "integer",
    commandlogReplyLargerThan: "integer",
    commandlogLargeReplyMaxLen: "integer",
    latencyMonitorThreshold: "integer",
    searchDefaultDialect: "integer",
    rdbTarget: "choice",
    latencyTrackingInfoPercentiles: "text",
  };
  const types = PARAMETERS.map(({ startupName }) => [startupName, SETTINGS[startupName as SettingName].type]);
  expect(Object.fromEntries(types)).toEqual(typed);
});

test.for(["timeout: -1", "maxclients: 10001", "rdbTarget: other", "latencyTrackingInfoPercentiles: 101"])(
  "`%s` is refused at its place",
  (line) => {
    const resolve = () => resolveSettings({ command: "start", flags: {}, environment: {}, file: fileWith(line) });
    expect(resolve).toThrow(/sherd\.yaml:1:\d+: \w+: expected/);
  },
);

test("the limit on open files lowers maxclients, and does not fail the start", () => {
  const settings = new Settings("", "", 314);
  settings.start([["maxclients", "5000"]]);
  expect(settings.clientsMax).toBe(314);
});
