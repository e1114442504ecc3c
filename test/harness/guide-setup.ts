/** The cluster of the guide's page on production, on loopback addresses, with an operator who types the guide's commands. */
import { mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { SHERD_CLI } from "@sherd/testkit";
import { expect } from "vitest";
import { type Run, run } from "./external-programs.ts";
import { FakeHost } from "./fake-host.ts";
import { blocksOf } from "./production/blocks.ts";

const INSTALL =
  /^scp -r (\S+) 10\.0\.0\.(\d+): && ssh 10\.0\.0\.\2 '?sudo \w+\/install( --new-cluster)?(?: && rm [^']+')?(?: && (.*))?$/;

export class GuideSetup {
  readonly #top: string;
  readonly #port: number;
  readonly #hosts = new Map<number, FakeHost>();

  /** `port` is a reserved one for the proxy. It also makes the addresses unique, so the nodes can use the default ports. */
  constructor(top: string, port: number) {
    [this.#top, this.#port] = [top, port];
    mkdirSync(join(top, "bin"));
    symlinkSync(SHERD_CLI, join(top, "bin", "sherd"));
  }

  /** Returns the host that the guide calls 10.0.0.NUMBER. */
  host(number: number): FakeHost {
    const found = this.#hosts.get(number) ?? new FakeHost(this.path(`host-${number}`), SHERD_CLI);
    this.#hosts.set(number, found);
    return found;
  }

  path(name: string): string {
    return join(this.#top, name);
  }

  /** The application's URL in its folder. */
  url(): string {
    const [, url = ""] = /^REDIS_URL=(.*)/m.exec(readFileSync(this.path("setup/app/app.env"), "utf8")) ?? [];
    return url.replace(":6379", `:${this.#port}`);
  }

  /** Runs one line in the operator's shell. What follows `ssh HOST sudo` runs on the files of that host. */
  try(line: string): Promise<Run> {
    const local = line
      .replace(/ssh 10\.0\.0\.(\d+) sudo ([^|>]*)/, (_, number: string, command: string) =>
        command.replaceAll(/\/(etc|var\/lib)\/sherd/g, (path) => this.host(Number(number)).path(path)),
      )
      .replaceAll("10.0.0.", `127.${this.#port >> 8}.${this.#port & 255}.`);
    const inherited = Object.keys(process.env).filter((name) => name.startsWith("SHERD_"));
    const script = `unset ${inherited.join(" ")}; [ ! -f setup/operator/env ] || . setup/operator/env; ${local}`;
    return run("sh", ["-ec", script], { cwd: this.#top, env: { PATH: `${this.path("bin")}:${process.env["PATH"]}` } });
  }

  /** Runs lines that must succeed. Returns their output, and the services that installers have started, as `NUMBER SERVICE`. */
  async type(lines: string): Promise<{ output: string; started: string[] }> {
    const all = { output: "", started: [] as string[] };
    const variables = { SHERD_MEMORY_MIB: "512", SHERD_PROXY_OPTIONS: `--listen 127.0.0.1:${this.#port}` };
    for (const line of lines.trim().split("\n")) {
      const [, folder, number, option, afterInstall] = INSTALL.exec(line) ?? [];
      const rest = folder === undefined ? line : afterInstall;
      if (folder !== undefined) {
        const result = await this.host(Number(number)).install(
          this.path(folder),
          option ? [option.trim()] : [],
          variables,
        );
        expect(result, `${line}\n${result.output}`).toMatchObject({ code: 0 });
        all.started.push(...result.started.map((service) => `${number} ${service}`));
      }
      if (rest === undefined) continue;
      const result = await this.try(rest);
      expect(result.code, `${line}\n${result.output}`).toBe(0);
      all.output += result.output;
    }
    return all;
  }

  journals(): string {
    return [...this.#hosts].map(([number, host]) => `--- 10.0.0.${number}\n${host.read("journal")}`).join("");
  }

  async stop(): Promise<void> {
    for (const host of this.#hosts.values()) await host.stop();
  }
}

export function commandsUnder(page: string, heading: string): string {
  const blocks = blocksOf(`guide/${page}`).filter((block) => block.heading === heading && block.language === "sh");
  expect(blocks, `${page}: ${heading}`).not.toEqual([]);
  return blocks.map(({ text }) => text).join("");
}
