import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SHERD_CLI } from "@sherd/testkit";
import { newDirectory } from "../directory.ts";
import { type Run, run } from "../external-programs.ts";
import { CHART, renderAll } from "./chart.ts";

/** A directory with the volumes of a Job's pod, in which the chart's scripts run without Kubernetes. */
export class JobPod {
  readonly root: string = newDirectory();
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
    return run(process.execPath, [join(this.root, "scripts", script), ...args], { env: this.#env, cwd: this.root });
  }

  /** Checks a change of values. It also shrinks from four pods to three, because the check would otherwise ask DNS. */
  async check(action: "upgrade" | "rollback", from: readonly string[], to: readonly string[]): Promise<Run> {
    await this.#mount("live/current", [...from, "replicaCount=4"]);
    await this.#mount("target", to);
    return this.run("check.cjs", action);
  }

  async #mount(path: string, values: readonly string[]): Promise<void> {
    mkdirSync(join(this.root, path), { recursive: true });
    for (const { data = {} } of await renderAll("insecure=true", ...values)) {
      for (const [name, text] of Object.entries(data)) writeFileSync(join(this.root, path, name), text);
    }
  }
}
