/** The Helm chart reads values as people write them in YAML, or refuses them by name (needs `helm`). */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { SETTINGS, type Setting, settingNames } from "../../packages/server/src/daemon/settings/table.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { CHART, type Manifest, renderWith, settingsOf } from "../harness/kubernetes/chart.ts";

const hasHelm = (await run("helm", ["version"])).code === 0;
const read = (name: string) => parse(readFileSync(join(CHART, name), "utf8"));

/** Turns on every object that a restore does not exclude. */
const BASE = `
auth: { existingSecret: password }
tls: { existingSecret: certificate, clientSecret: client }
backup: { enabled: true, existingClaim: backups }
archive: { enabled: true, existingClaim: archive }
serviceMonitor: { enabled: true, credentialsSecret: prometheus }`;

/** Renders values files, of which later ones win. */
function renderFiles(...texts: readonly string[]): Promise<Manifest[]> {
  const directory = newDirectory();
  const files = [BASE, ...texts].map((text, at) => {
    writeFileSync(join(directory, `${at}.yaml`), text);
    return `--values=${join(directory, `${at}.yaml`)}`;
  });
  return renderWith("--no-hooks", ...files, ...settingsOf([]));
}

/** Returns YAML that gives `text` to every value of `values` that is a boolean by default. */
function booleansAs(text: string, values: object = read("values.yaml")): string {
  const fields = Object.entries(values).flatMap(([name, one]) => {
    if (typeof one === "boolean") return `${name}: ${text}`;
    const inner = one?.constructor === Object ? booleansAs(text, one) : "{}";
    return inner === "{}" ? [] : `${name}: ${inner}`;
  });
  return `{${fields.join(", ")}}`;
}

test("the chart knows the type of every setting", () => {
  const typeOf = (setting: Setting): string | null => {
    const { type } = setting;
    if (type === "integer" || type === "port") return setting.min < 0 ? "threshold" : "count";
    if (type === "boolean") return type;
    if (type === "sockets") return null;
    return type === "choice" && setting.choices?.includes("no") ? "choice" : "text";
  };
  const types = Object.fromEntries(settingNames("node").map((name) => [name, typeOf(SETTINGS[name])]));
  // The chart also accepts a list of hosts.
  expect(read("files/setting-types.yaml")).toEqual({ ...types, consoleHosts: null });
});

describe.skipIf(!hasHelm)("values", () => {
  const ON = "{backup: {enabled: true}, archive: {enabled: true}}";
  const RESTORE = "{restore: {from: archive}}";

  test.for([
    ["false", ['"false"', '"No"', '"0"'], "{}"],
    ["false", ['"off"'], ON],
    ["false", ['"false"'], RESTORE],
    ["true", ['"true"', '"yes"', "1"], "{}"],
  ] as const)("every boolean is %s if it is one of %j, with %s", async ([plain, spellings, others]) => {
    const expected = await renderFiles(booleansAs(plain), others);
    for (const text of spellings) expect(await renderFiles(booleansAs(text), others), text).toEqual(expected);
  });

  test.for([
    ["image: {tag: 20270101}", '"sherd:20270101"'],
    ["image: {tag: 0.7}", '"sherd:0.7"'],
    ["image: {pullSecrets: [registry]}", '"imagePullSecrets":[{"name":"registry"}]'],
    ["replicaCount: '010'", '"replicas":10,'],
    ["auth: {existingSecret: 20270101}", '"secretKeyRef":{"name":"20270101"'],
    ["persistence: {size: 21474836480}", '"storage":"21474836480"'],
    ["nodeSelector: {rack: 12345678}", '"nodeSelector":{"rack":"12345678"}'],
    ["podLabels: {build: 20270101}", '"build":"20270101"'],
    ["extraEnv: [{name: A, value: 10000000}]", '{"name":"A","value":"10000000"}'],
    ["podSecurityContext: {enabled: 'false'}", '"securityContext":{}'],
    ["podSecurityContext: {runAsUser: '1000680000'}", '"runAsUser":1000680000'],
    ["serviceMonitor: {interval: 15}", '"interval":"15s"'],
    ["archive: {keepDays: 0.5}", '"--keep-days=0.5"'],
    ["backup: {keep: null}", '"/backups","--users"'],
    ["restore: {from: backup, at: 1799743267000}", '"--at=1799743267000"'],
    ["restore: {from: backup, at: 2027-01-12T09:41:07Z}", '"--at=2027-01-12T09:41:07Z"'],
    ["settings: null", '"name":"SHERD_STOP_WAIT_SECONDS","value":"600"'],
  ] as const)("%s is read as it is meant", async ([text, expected]) => {
    expect(JSON.stringify(await renderFiles(text))).toContain(expected);
  });

  test("the settings reach the nodes as they are meant", async () => {
    const all = await renderFiles(`settings: {console: no, enableDebugCommand: yes, tlsCa: /ca, tlsClientAuth: no,
      memoryMib: 16777216, cacheMib: "64", logRequests: 1, openSentinel: "off", requirePass: 12345678, logLevel: null}`);
    const pod = (all.find(({ kind }) => kind === "StatefulSet") as Manifest).spec.template;
    const settings: unknown = parse(pod.metadata.annotations["files.sherd/sherd.yaml"] as string);
    expect(settings).toMatchObject({ console: "no", enableDebugCommand: "yes", tlsClientAuth: "no" });
    expect(settings).toMatchObject({ memoryMib: 16777216, cacheMib: 64, logRequests: true, openSentinel: false });
    expect(settings).toHaveProperty("requirePass", "12345678");
    expect(settings).not.toHaveProperty("logLevel");
  });

  test("an empty choice is unset, and does not mean no", async () => {
    const all = await renderFiles('settings: {console: "", tlsClientAuth: ""}');
    const pod = (all.find(({ kind }) => kind === "StatefulSet") as Manifest).spec.template;
    expect(pod.metadata.annotations["files.sherd/sherd.yaml"]).not.toMatch(/console:|tlsClientAuth/);
  });

  test.for([
    [
      "{tls: {existingSecret: s, requireClientCertificate: true}, settings: {tlsClientAuth: no}}",
      "would turn tls.requireClientCertificate off",
    ],
    ["bootstrap: {done: later}", "bootstrap.done must be true or false"],
    ["bootstrap: {replicas: 0}", "bootstrap.replicas must be at least 1"],
    ["replicaCount: 3.5", "replicaCount must be a whole number"],
    ["image: {tag: 1.10}", "Put image.tag in quotes"],
    ["image: {tag: 0.10}", "Put image.tag in quotes"],
    ["image: {tag: 1234e56}", "Put image.tag in quotes"],
    ["podLabels: {id: 12345678901234567890}", "Put podLabels.id in quotes"],
    ["extraEnv: [{name: SHERD_CONSOLE, value: no}]", "Put extraEnv[0].value in quotes"],
    ["settings: {zone: no}", "Put settings.zone in quotes"],
    ["settings: {stopWaitSeconds: 10m}", "settings.stopWaitSeconds must be a whole number"],
    ["settings: {tlsClientAuth: yes}", "settings.tlsClientAuth must be no or optional"],
    ["archive: {keepDays: 7d}", "archive.keepDays must be a number"],
    ["backup: {keep: 0}", "backup.keep must be at least 1"],
    ["restore: {from: backup, acceptUnfinished: true}", "it excludes restore.from"],
  ] as const)("%s is refused", async ([text, reason]) => {
    await expect(renderFiles(text)).rejects.toThrow(reason);
  });
});
