/** What the image, the Compose file and the Helm chart of deploy/ run by default. Only the chart needs a program, `helm`. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parse } from "yaml";
import { type ClusterFile, parseClusterFile } from "../../packages/server/src/planning/index.ts";
import { newDirectory } from "./directory.ts";
import { type Manifest, renderAll } from "./kubernetes/chart.ts";

export const DEPLOY: string = fileURLToPath(new URL("../../deploy/", import.meta.url));
export const deployText = (name: string): string => readFileSync(join(DEPLOY, name), "utf8");

/** Returns the Dockerfile's last instruction of that name, which is the final image's. */
export function instruction(name: string): string {
  const found = deployText("Dockerfile")
    .split("\n")
    .findLast((line) => line.startsWith(`${name} `));
  if (found === undefined) throw new Error(`the Dockerfile has no ${name}`);
  return found.slice(name.length + 1);
}

/** Runs the image's entry point as for `docker run IMAGE ...given`, and returns the arguments that `sherd` gets. */
export function imageArguments(given: readonly string[] = [], { mountsSettings = false } = {}): string[] {
  const root = newDirectory();
  const settings = join(root, "settings");
  if (mountsSettings) mkdirSync(settings);
  writeFileSync(join(root, "sherd"), "#!/bin/sh\nprintf '%s\\n' \"$@\"\n", { mode: 0o755 });
  const [program = "", ...entry] = JSON.parse(instruction("ENTRYPOINT").replaceAll("/etc/sherd", settings)) as string[];
  const args = [...entry, ...(given.length > 0 ? given : (JSON.parse(instruction("CMD")) as string[]))];
  const output = execFileSync(program, args, { encoding: "utf8", env: { PATH: `${root}:${process.env["PATH"]}` } });
  return output.replaceAll(settings, "/etc/sherd").trimEnd().split("\n");
}

export interface ComposeService {
  /** The arguments of `sherd`. */
  readonly command: readonly string[];
  readonly build?: { readonly context: string; readonly dockerfile: string };
  readonly stop_grace_period: string;
  readonly ulimits: { readonly nofile: number };
  readonly environment: Readonly<Record<string, string>>;
  readonly ports: readonly string[];
  readonly volumes: readonly string[];
}

interface ComposeFile {
  readonly services: { readonly node: ComposeService; readonly proxy: ComposeService };
  readonly volumes: Readonly<Record<string, unknown>>;
}

/** Its cluster file is that of `sherd plan`, and its settings are those of deploy/sherd.yaml. */
export const COMPOSE: ComposeFile = parse(deployText("compose.yaml"), { merge: true }) as ComposeFile;

interface ChartDeployment {
  readonly clusterFile: ClusterFile;
  /** The text of the pods' /etc/sherd/sherd.yaml. */
  readonly settings: string;
  readonly nodeCommand: readonly string[];
  /** Undefined if the release has no proxies. */
  readonly proxyCommand: readonly string[] | undefined;
  /** For each port of the Service for clients, the components of the pods to which it leads. */
  readonly targets: Readonly<Record<number, readonly string[]>>;
}

/** Renders the chart with these values, besides the required ones. */
export async function chartDeployment(...values: readonly string[]): Promise<ChartDeployment> {
  const all = await renderAll("auth.existingSecret=password", "tls.existingSecret=certificate", ...values);
  const find = (kind: string, name: string): Manifest | undefined =>
    all.find((one) => one.kind === kind && one.metadata.name === name);
  const node = (find("StatefulSet", "db-sherd") as Manifest).spec.template;
  const { selector, ports } = (find("Service", "db-sherd") as Manifest).spec;
  const selected = all
    .flatMap(({ spec }) => spec?.template ?? [])
    .filter(({ metadata }) => Object.entries(selector).every(([name, value]) => metadata.labels[name] === value));
  const componentsAt = (target: string | number): string[] =>
    selected
      .filter(({ spec }) => typeof target === "number" || spec.containers[0].ports?.some(({ name }) => name === target))
      .map(({ metadata }) => `${metadata.labels["app.kubernetes.io/component"]}`);
  return {
    clusterFile: parseClusterFile(`${find("ConfigMap", "db-sherd-cluster")?.data?.["cluster.json"]}`, "the chart"),
    settings: `${node.metadata.annotations["files.sherd/sherd.yaml"]}`,
    nodeCommand: node.spec.containers[0].command,
    proxyCommand: find("Deployment", "db-sherd-proxy")?.spec.template.spec.containers[0].command,
    targets: Object.fromEntries(ports.map(({ port, targetPort }) => [port, componentsAt(targetPort)])),
  };
}
