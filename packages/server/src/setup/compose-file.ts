/** The Compose files of the folders. Their commands and limits come from the units, so both supervisors agree. */
import { stringify } from "yaml";
import { INSTALLED, unitValue } from "./deploy-files.ts";

const mount = (path: string): object => ({ type: "bind", source: path, target: path });

/**
 * Compose does not put the variables of `env_file` into a command, so a shell in the container does. As in systemd,
 * `${NAME}` is one argument, and `$NAME` is split into words. Compose turns `$$` into `$`.
 */
function entrypointOf(unit: string): string[] {
  const command = unitValue(unit, "ExecStart").replaceAll(/\$\{(\w+)\}/g, (_, name: string) => `"\${${name}:?}"`);
  return ["sh", "-fc", `exec ${command.replaceAll("$", () => "$$")}`];
}

function service(unit: string, directories: readonly string[]): object {
  return {
    image: "sherd",
    // An image of this name in a public registry would be somebody else's.
    pull_policy: "never",
    entrypoint: entrypointOf(unit),
    // `install` writes the ids of the host's user `sherd` into the file `.env`.
    user: "${SERVICE_USER:?}",
    working_dir: "/",
    // A node then listens only on its own address, which leaves 127.0.0.1:6379 to a proxy on the same host.
    network_mode: "host",
    restart: "unless-stopped",
    security_opt: ["no-new-privileges:true"],
    volumes: [{ ...mount(INSTALLED), read_only: true }, ...directories.map(mount)],
  };
}

const limitsOf = (unit: string): object => ({
  stop_grace_period: `${unitValue(unit, "TimeoutStopSec")}s`,
  ulimits: { nofile: Number(unitValue(unit, "LimitNOFILE")) },
});

const format = (name: string, services: object): string =>
  stringify({ name, services }, { aliasDuplicateObjects: false, lineWidth: 0 });

/** deploy/compose.yaml has the name `sherd`. Compose would take the containers of both files for one project. */
const HOST_PROJECT = "sherd-host";

export function hostComposeFile(hasArchiver: boolean): string {
  const data = `/var/lib/${unitValue("sherd.service", "StateDirectory")}`;
  const node = { ...service("sherd.service", [data]), ...limitsOf("sherd.service") };
  if (!hasArchiver) return format(HOST_PROJECT, { sherd: node });
  const archiver = {
    ...service("sherd-archive.service", []),
    env_file: ["backup.env"],
    // `install` writes this file, which mounts the directory that SHERD_ARCHIVE names.
    extends: { file: "archive-mount.yaml", service: "sherd-archive" },
  };
  return format(HOST_PROJECT, { sherd: node, "sherd-archive": archiver });
}

export function clientComposeFile(): string {
  const unit = "sherd-proxy.service";
  const proxy = { ...service(unit, []), ...limitsOf(unit), env_file: ["proxy.env"] };
  return format("sherd-proxy", { "sherd-proxy": proxy });
}
