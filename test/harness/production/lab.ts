/**
 * Empty hosts for following the manual. Each is a container with systemd, sshd, sudo and Node.js. They share a switch and an S3
 * server with the bucket `backups`, and have no route out. The operator's host has sherd's tarball and the variables for S3.
 *
 * To use the lab yourself, build sherd and run this as root. It prints how to get a shell on a host, and runs until Ctrl-C:
 *
 *     node --import ./scripts/sources/register.mjs test/harness/production/main.ts
 */
import { type ChildProcessWithoutNullStreams, execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { type Run, run } from "../external-programs.ts";
import { eventually } from "../wait.ts";
import { ADDRESSES, type Host } from "./hosts.ts";

const BOOT_MS_MAX = 120_000;
const LOG_CHARACTERS_MAX = 8_000;
const PROGRAMS = [
  "systemd-nspawn",
  "sshd",
  "ssh",
  "sudo",
  "dbus-daemon",
  "ip",
  "curl",
  "openssl",
  "redis-cli",
  "redis-check-rdb",
  "weed",
];
const NAMESPACES = ["--net", "--pid", "--fork", "--kill-child", "--mount-proc"];

const pathOf = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const shell = (command: string): string => spawnSync("sh", ["-c", command], { encoding: "utf8" }).stdout.trim();
const cgroupRoot = (): string => shell("findmnt --first-only --noheadings --types cgroup2 --output TARGET");

/** Returns what this machine lacks for the lab, if anything. */
export function labNeeds(): string | undefined {
  const missing = PROGRAMS.filter((program) => shell(`command -v ${program}`) === "");
  if (spawnSync("unshare", [...NAMESPACES, "true"]).status !== 0) missing.push("root");
  if (cgroupRoot() === "") missing.push("cgroup v2");
  return missing.length === 0 ? undefined : `it needs ${missing.join(", ")}`;
}

function removeCgroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  }
  rmdirSync(path);
}

export class ProductionLab {
  readonly #directory = mkdtempSync(join(tmpdir(), "sherd-lab-"));
  readonly #cgroup = join(cgroupRoot(), basename(this.#directory));
  readonly #inside: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<unknown>;
  #log = "";
  /** The path of a script, `ssh HOST [COMMAND]`, that logs in to a host as the user `admin`. */
  readonly ssh: string = join(this.#directory, "ssh");

  /** Boots all hosts. The caller must stop the lab. */
  static async start(): Promise<ProductionLab> {
    const lab = new ProductionLab();
    try {
      await lab.#prepare();
    } catch (cause) {
      await lab.stop();
      throw new Error(`The lab did not start:\n${lab.#log}`, { cause });
    }
    return lab;
  }

  private constructor() {
    const key = join(this.#directory, "key");
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", key]);
    writeFileSync(join(this.#directory, "known_hosts"), `* ${readFileSync(`${key}.pub`, "utf8")}`);
    chmodSync(this.#directory, 0o711);
    mkdirSync(this.#cgroup);
    const npm = dirname(dirname(realpathSync(shell("command -v npm"))));
    const program = [
      process.execPath,
      "--import",
      pathOf("../../../scripts/sources/register.mjs"),
      pathOf("inside.ts"),
    ];
    this.#inside = spawn("unshare", [...NAMESPACES, ...program, this.#directory, this.#cgroup, npm], {
      detached: true,
    });
    this.#ended = once(this.#inside, "close");
    this.#inside.stderr.on("data", (bytes: Buffer) => {
      this.#log = (this.#log + bytes.toString()).slice(-LOG_CHARACTERS_MAX);
    });
    const script = [
      "#!/bin/sh",
      `case $1 in ${Object.entries(ADDRESSES)
        .map(([name, address]) => `${name}) host=${address};;`)
        .join(" ")} *) exit 255;; esac`,
      "shift",
      `cd '${this.#directory}'`,
      `exec nsenter --net=/proc/${this.#inside.pid}/ns/net ssh -F none -i key -o UserKnownHostsFile=known_hosts -o BatchMode=yes "admin@$host" "$@"`,
    ];
    writeFileSync(this.ssh, `${script.join("\n")}\n`, { mode: 0o700 });
  }

  async #prepare(): Promise<void> {
    const lines = createInterface({ input: this.#inside.stdout })[Symbol.asyncIterator]();
    // The `prepare` script is skipped, because the package is already built.
    const pack = ["pack", "--silent", "--ignore-scripts", "--pack-destination", this.#directory];
    const [first, packed] = await Promise.all([lines.next(), run("npm", pack, { cwd: pathOf("../../..") })]);
    if (first.done) throw new Error("Its first process has exited.");
    if (packed.code !== 0) throw new Error(packed.output);
    for (const host of Object.keys(ADDRESSES) as Host[]) {
      await eventually(`the host ${host}`, BOOT_MS_MAX, () => this.output(host, "systemctl is-system-running"));
    }
    const variables = Object.entries(JSON.parse(first.value) as Record<string, string>);
    const assignments = variables.map(([name, value]) => `${name}=${value}`).join(" ");
    await this.output("operator", `printf '%s\\n' ${assignments} | sudo tee --append /etc/environment`);
    await this.output("operator", `sudo install --owner admin --mode 644 /run/lab/${packed.output.trim()} .`);
  }

  /** Runs a shell command on a host, in a login of its own. */
  run(host: Host, command: string): Promise<Run> {
    return run(this.ssh, [host, command]);
  }

  /** Like `run`, but requires that the command succeeds. */
  async output(host: Host, command: string): Promise<string> {
    const { code, output } = await this.run(host, command);
    if (code !== 0) throw new Error(`On ${host}, \`${command}\` exited with ${code}:\n${output}`);
    return output;
  }

  /** Writes a file that the user `admin` of every host can read, and returns its path there. */
  share(name: string, text: string): string {
    writeFileSync(join(this.#directory, name), text, { mode: 0o644 });
    return `/run/lab/${name}`;
  }

  /** Ends all hosts, and deletes all that the lab has created. */
  async stop(): Promise<void> {
    this.#inside.stdin.end();
    await this.#ended;
    await eventually("the hosts' processes to end", BOOT_MS_MAX, () => {
      removeCgroup(this.#cgroup);
      return true;
    });
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
