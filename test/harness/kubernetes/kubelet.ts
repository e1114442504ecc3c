import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { get as httpGet } from "node:http";
import { get as httpsGet } from "node:https";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SherdProcess } from "@sherd/testkit";
import { onTestFinished } from "vitest";
import { newDirectory } from "../directory.ts";
import { run } from "../external-programs.ts";
import type { Container, Manifest, PodSpec } from "./chart.ts";

const RESOLVER = fileURLToPath(new URL("resolver.cjs", import.meta.url));

type Files = Readonly<Record<string, string>>;

export interface PodOptions {
  readonly name: string;
  /** The last byte of the pod's loopback address. */
  readonly address: number;
  readonly zone?: string | undefined;
  /** Replaces the container's command, as `kubectl exec` does. */
  readonly command?: readonly string[];
}

/**
 * Runs rendered pods as processes. Volumes are directories, and each pod has a loopback address and the chart's own ports.
 * It departs from the manifests in two ways: mount paths are rewritten, and a node listens on its pod's address only.
 */
export class Kubelet {
  readonly #top: string = newDirectory();
  /** The first three bytes of all addresses. They differ between test runs, which may overlap. */
  readonly #network: string = `127.${100 + (process.pid % 100)}.${Math.floor(process.pid / 100) % 250}`;
  readonly #names: Map<string, string> = new Map();
  /** Pods that start later get the ConfigMap that is set here. */
  configMap: Manifest;
  readonly #secrets: Readonly<Record<string, Files>>;

  constructor(configMap: Manifest, secrets: Readonly<Record<string, Files>>) {
    this.configMap = configMap;
    this.#secrets = secrets;
  }

  addressOf(address: number): string {
    return `${this.#network}.${address}`;
  }

  /** Points a DNS name at an address. */
  publish(name: string, address: number): void {
    this.#names.set(name, this.addressOf(address));
    this.#writeNames();
  }

  /** Removes all DNS names, as deleting the Services does. */
  unpublishAll(): void {
    this.#names.clear();
    this.#writeNames();
  }

  #writeNames(): void {
    const table = join(this.#top, "dns.json");
    writeFileSync(`${table}.new`, JSON.stringify(Object.fromEntries(this.#names)));
    renameSync(`${table}.new`, table);
  }

  /** The directory of a volume. It outlives the pod. */
  volumeOf(pod: string, volume: string): string {
    return join(this.#top, `${volume}-${pod}`);
  }

  start({ containers: [container], volumes }: PodSpec, pod: PodOptions): SherdProcess {
    const mounted = (text: string): string => this.#mounted(container, pod, text);
    for (const { name } of container.volumeMounts) mkdirSync(this.volumeOf(pod.name, name), { recursive: true });
    for (const { name, configMap, secret } of volumes) {
      const isConfig = configMap?.name === this.configMap.metadata.name;
      const files = isConfig ? this.configMap.data : secret && this.#secrets[secret.secretName];
      for (const [file, text] of Object.entries(files ?? {})) {
        if (secret?.items?.some(({ key }) => key === file) === false) continue;
        writeFileSync(join(this.volumeOf(pod.name, name), file), isConfig ? mounted(text) : text);
      }
    }
    const variables = this.#variablesOf(container, pod);
    const [program, ...args] = (pod.command ?? container.command).map((word) =>
      mounted(word.replaceAll(/\$\((\w+)\)/g, (reference, name: string) => variables[name] ?? reference)),
    );
    if (program !== "sherd") throw new Error(`the image has no program ${program}`);
    const child = new SherdProcess(args, ["env", ...Object.entries(variables).map((pair) => pair.join("="))]);
    onTestFinished(async () => void (await child.signal("SIGKILL")));
    return child;
  }

  /** Rewrites the container's paths in a text to the directories of the pod's volumes. */
  #mounted({ volumeMounts }: Container, pod: PodOptions, text: string): string {
    const paths = new Map(volumeMounts.map(({ name, mountPath }) => [mountPath, this.volumeOf(pod.name, name)]));
    return text.replaceAll(/(?:\/[\w-]+)+/g, (path) => mountedPath(path, paths));
  }

  #variablesOf(container: Container, pod: PodOptions): Record<string, string> {
    const [{ env = [] }, { name, address, zone }] = [container, pod];
    const fields: Files = {
      "metadata.name": name,
      "spec.nodeName": `host-of-${name}`,
      "status.podIP": this.addressOf(address),
      "metadata.labels['topology.kubernetes.io/zone']": zone ?? "",
    };
    const given = env.map(({ name: variable, value: literal, valueFrom }): [string, string] => {
      if (literal !== undefined) return [variable, this.#mounted(container, pod, literal)];
      const { fieldRef, secretKeyRef } = valueFrom ?? {};
      const value = fieldRef
        ? fields[fieldRef.fieldPath]
        : this.#secrets[secretKeyRef?.name ?? ""]?.[secretKeyRef?.key ?? ""];
      if (value === undefined) throw new Error(`${variable} has no source`);
      return [variable, value];
    });
    return {
      ...Object.fromEntries(given),
      SHERD_LISTEN: this.addressOf(address),
      NODE_OPTIONS: `--require=${RESOLVER}`,
      TEST_DNS_TABLE: join(this.#top, "dns.json"),
    };
  }

  /** Runs a probe as the kubelet does: in the pod, or at its address without credentials and without verifying the server. */
  async probe(
    container: Container,
    which: `${"startup" | "liveness" | "readiness"}Probe`,
    pod: PodOptions,
  ): Promise<boolean> {
    const [program, ...args] = container[which]?.exec?.command.map((word) => this.#mounted(container, pod, word)) ?? [];
    if (program === "node")
      return (await run(process.execPath, args, { env: this.#variablesOf(container, pod) })).code === 0;
    const { path, port: portName, scheme } = container[which]?.httpGet ?? {};
    const port = container.ports?.find(({ name }) => name === portName)?.containerPort;
    if (port === undefined) throw new Error(`the ${which} has no port`);
    const options = { host: this.addressOf(pod.address), port, path, rejectUnauthorized: false, agent: false };
    return new Promise((resolve) => {
      (scheme === "HTTPS" ? httpsGet : httpGet)(options, (response) =>
        resolve(response.resume().statusCode === 200),
      ).on("error", () => resolve(false));
    });
  }
}

function mountedPath(path: string, directories: ReadonlyMap<string, string>): string {
  for (const [mountPath, directory] of directories) {
    if (`${path}/`.startsWith(`${mountPath}/`)) return directory + path.slice(mountPath.length);
  }
  return path;
}
