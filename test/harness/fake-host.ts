/**
 * Runs the installers of `sherd init` without root, below a directory that stands for a host's file system. Accounts and
 * owners are left out, and a small program replaces systemd and Docker.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { shellWord } from "../../packages/server/src/setup/env-file.ts";
import { type Run, run } from "./external-programs.ts";
import { eventually } from "./wait.ts";

const SUPERVISOR = fileURLToPath(new URL("../e2e/programs/supervisor.mjs", import.meta.url));
const HOST_PATHS = /\/(?:etc\/sherd|var\/lib\/sherd|srv\/|etc\/systemd|run\/systemd)/g;

const STUBS = {
  id: 'case $1 in -[ug]) echo "${FAKE_UID:-0}" ;; esac',
  groupadd: "",
  useradd: "",
  chown: "",
  setpriv: '[ -z "${FAKE_DENIED-}" ] || exit 1; while [ "$1" != env ]; do shift; done; exec "$@"',
  install: 'for last; do :; done; mkdir -p "$last"; chmod "$3" "$last"',
  sleep: 'exec /bin/sleep "0.$1"',
};

export class FakeHost {
  readonly root: string;

  /** `sherd` is the path of the program that the services run. */
  constructor(root: string, sherd: string) {
    this.root = root;
    for (const path of ["bin", "run/systemd/system", "etc/systemd/system"])
      mkdirSync(join(root, path), { recursive: true });
    const supervisor = (name: string): string => `for last; do :; done
case " $* " in
  *" start "* | *" restart "* | *" up "*) exec ${[process.execPath, SUPERVISOR, root, name].map(shellWord).join(" ")} "$@" ;;
  *" ps "*) echo "$last" ;;
  *" MainPID "* | *" --format "*)
    pid=$(cat ${shellWord(root)}/run/"\${last%.service}".pid)
    if grep -qs '^State:.[^Z]' "/proc/$pid/status"; then echo "$pid"; else echo 0; fi ;;
esac`;
    const stubs = { ...STUBS, systemctl: supervisor("systemctl"), docker: supervisor("docker") };
    for (const [name, body] of Object.entries(stubs))
      writeFileSync(join(root, "bin", name), `#!/bin/sh\n${body}\n`, { mode: 0o700 });
    symlinkSync(sherd, join(root, "bin", "sherd"));
  }

  /** Returns where an absolute path of the host is. */
  path(path: string): string {
    return join(this.root, path);
  }

  read(path: string): string {
    return existsSync(this.path(path)) ? readFileSync(this.path(path), "utf8") : "";
  }

  /** Copies the folder to the host, and runs its installer. `started` lists the services that it has started. */
  async install(
    folder: string,
    args: readonly string[] = [],
    variables: Readonly<Record<string, string>> = {},
  ): Promise<Run & { readonly started: readonly string[] }> {
    const copy = this.path(`home/${basename(folder)}`);
    rmSync(copy, { recursive: true, force: true });
    mkdirSync(copy, { recursive: true });
    for (const name of readdirSync(folder)) {
      const text = readFileSync(join(folder, name), "utf8").replaceAll(HOST_PATHS, (path) => this.path(path));
      writeFileSync(join(copy, name), text, { mode: 0o700 });
    }
    rmSync(this.path("starts"), { force: true });
    const env = { PATH: [this.path("bin"), dirname(process.execPath), "/usr/bin", "/bin"].join(":"), ...variables };
    const result = await run(join(copy, "install"), [...args], { env });
    return { ...result, started: this.read("starts").split("\n").filter(Boolean) };
  }

  /** Kills all services. */
  async stop(): Promise<void> {
    for (const name of readdirSync(this.path("run")).filter((one) => one.endsWith(".pid"))) {
      const pid = Number(this.read(`run/${name}`));
      const hasEnded = (): boolean =>
        !existsSync(`/proc/${pid}`) || /\) Z/.test(readFileSync(`/proc/${pid}/stat`, "utf8"));
      if (!hasEnded()) process.kill(pid, "SIGKILL");
      await eventually(`the end of ${name}`, 30_000, () => hasEnded() || undefined);
      rmSync(this.path(`run/${name}`));
    }
  }
}
