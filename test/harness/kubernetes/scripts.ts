import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SHERD_CLI } from "@sherd/testkit";
import { newDirectory } from "../directory.ts";
import { type Run, run } from "../external-programs.ts";
import { CHART, type Manifest, renderAll, renderWith, settingsOf } from "./chart.ts";

const POD_NETWORK = fileURLToPath(new URL("pod-network-program.cjs", import.meta.url));
const FILE_ANNOTATION = "files.sherd/";

/** A pod in the headless Service's SRV records. */
export interface PodRecord {
  readonly name: string;
  readonly port: number;
}

/** A directory with the volumes of a Job's pod, in which the chart's scripts run without Kubernetes. */
export class JobPod {
  readonly root: string = newDirectory();
  /** The successive answers of DNS, of which the last one repeats. */
  records: readonly (readonly PodRecord[])[] = [[]];
  readonly #env: Record<string, string>;

  /** `stubs` maps subcommands of `sherd` to shell commands that replace them. */
  constructor(env: Readonly<Record<string, string>>, stubs: Readonly<Record<string, string>> = {}) {
    this.#env = { ...env, PATH: `${this.root}:${process.env["PATH"]}` };
    cpSync(join(CHART, "files"), join(this.root, "scripts"), { recursive: true });
    const commands = { ...stubs, "*": `exec '${process.execPath}' '${SHERD_CLI}' "$@"` };
    const cases = Object.entries(commands).map(([name, command]) => `${name}) ${command};;\n`);
    writeFileSync(join(this.root, "sherd"), `#!/bin/sh\ncase $1 in\n${cases.join("")}esac\n`, { mode: 0o755 });
  }

  run(script: string, ...args: readonly string[]): Promise<Run> {
    return this.#run(join("scripts", script), args);
  }

  /** Checks a change of values. A `sync` is that of Argo CD, which runs the upgrade's hook from `helm template`. */
  async check(
    action: "upgrade" | "rollback" | "sync",
    from: readonly string[] | undefined,
    to: readonly string[],
  ): Promise<Run> {
    if (from !== undefined) await this.mount("live/current", from);
    const hook = await renderWith("--show-only=templates/check.yaml", ...settingsOf(["insecure=true", ...to]));
    for (const [key, text] of Object.entries((hook[0] as Manifest).spec.template.metadata.annotations)) {
      if (!key.startsWith(FILE_ANNOTATION)) continue;
      const name = key.slice(FILE_ANNOTATION.length);
      const revised = action === "sync" ? text : text.replace('"revision":1', '"revision":2');
      this.#write(name.endsWith(".cjs") ? "hook" : "target", name, revised);
    }
    return this.#run("hook/check.cjs", [action === "sync" ? "upgrade" : action]);
  }

  /** Mounts the files of the ConfigMaps that these values give. */
  async mount(path: string, values: readonly string[]): Promise<void> {
    for (const { data = {} } of await renderAll("insecure=true", ...values)) {
      for (const [name, text] of Object.entries(data)) this.#write(path, name, text);
    }
  }

  #write(path: string, name: string, text: string): void {
    mkdirSync(join(this.root, path), { recursive: true });
    writeFileSync(join(this.root, path, name), text);
  }

  #run(script: string, args: readonly string[]): Promise<Run> {
    const env = { ...this.#env, POD_RECORDS: JSON.stringify(this.records) };
    return run(process.execPath, ["--require", POD_NETWORK, join(this.root, script), ...args], { env, cwd: this.root });
  }
}
