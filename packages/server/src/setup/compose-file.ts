/** The Compose files of the folders. Their commands and limits come from the units, so both supervisors agree. */
import { stringify } from "yaml";
import { isBucket } from "./backup-location.ts";
import { INSTALLED, unitValue } from "./deploy-files.ts";

const mount = (path: string): object => ({ type: "bind", source: path, target: path });

/** As in systemd, `${NAME}` is one argument. The variables for further options, `$NAME`, are left out. */
function service(unit: string, variables: Readonly<Record<string, string>>, directories: readonly string[]): object {
  const [, ...words] = unitValue(unit, "ExecStart").split(" ");
  return {
    image: "sherd",
    // An image of this name in a public registry would be somebody else's.
    pull_policy: "never",
    command: words.filter((word) => !/^\$\w/.test(word)).map((word) => variables[word] ?? word),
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

/** `archive` is the location of the backup, if the archiver runs on this host. */
export function hostComposeFile(archive: string | undefined): string {
  const data = `/var/lib/${unitValue("sherd.service", "StateDirectory")}`;
  const node = { ...service("sherd.service", {}, [data]), ...limitsOf("sherd.service") };
  if (archive === undefined) return format("sherd", { sherd: node });
  const archiver = service(
    "sherd-archive.service",
    { "${SHERD_ARCHIVE}": archive },
    isBucket(archive) ? [] : [archive],
  );
  return format("sherd", { sherd: node, "sherd-archive": { ...archiver, env_file: ["backup.env"] } });
}

export function clientComposeFile(): string {
  const unit = "sherd-proxy.service";
  const proxy = { ...service(unit, {}, []), ...limitsOf(unit), env_file: ["proxy.env"] };
  return format("sherd-proxy", { "sherd-proxy": proxy });
}
