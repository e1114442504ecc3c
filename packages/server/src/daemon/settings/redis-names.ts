/** Tells users of Redis what takes the place of its directives. */
import { PARAMETERS } from "./parameters.ts";
import { type CommandName, SETTINGS, type SettingName } from "./table.ts";

interface Counterpart {
  /** The first of these settings that the command has is named. */
  readonly settings?: readonly SettingName[];
  /** This text follows the setting, or is the whole advice. */
  readonly text?: string;
}

/** Each key lists directives, separated by spaces. */
const COUNTERPARTS: Readonly<Record<string, Counterpart>> = {
  port: { settings: ["respPort"] },
  bind: { settings: ["listen", "host"] },
  "cluster-announce-ip cluster-announce-hostname replica-announce-ip": { settings: ["host"] },
  dir: { settings: ["data"] },
  maxmemory: {
    settings: ["memoryMib"],
    text: " to limit the memory, or `CONFIG SET max-data-size` to limit the data, which is on disk",
  },
  requirepass: { settings: ["requirePass"] },
  aclfile: { settings: ["aclFile"] },
  user: { settings: ["aclFile"], text: " with a file of `user` lines" },
  loglevel: { settings: ["logLevel"] },
  "enable-debug-command": { settings: ["enableDebugCommand"] },
  "cluster-enabled": { settings: ["respPortMode"] },
  "tls-port": { settings: ["tlsCert"], text: ", which switches all client ports to TLS" },
  "tls-cert-file": { settings: ["tlsCert"] },
  "tls-key-file": { settings: ["tlsKey"] },
  "tls-ca-cert-file": { settings: ["tlsCa"] },
  "tls-auth-clients": { settings: ["tlsClientAuth"] },
  "tls-cluster tls-replication": { settings: ["peerTlsCert"] },
  "maxmemory-policy notify-keyspace-events": { text: "set it once with CONFIG SET, and the cluster stores it" },
  ...Object.fromEntries(
    PARAMETERS.map(({ names, startupName }) => [names.join(" "), { settings: [startupName as SettingName] }]),
  ),
  "save appendonly appendfsync appendfilename dbfilename": {
    text: "remove it, because every write is on disk before its reply",
  },
  "replicaof slaveof masterauth masteruser primaryauth primaryuser": {
    text: "remove it, because a cluster replicates by itself; `sherd copy --follow` follows a Redis",
  },
  databases: { text: "remove it, because there are always 16 databases" },
  "unixsocket unixsocketperm": { text: "remove it, and let clients connect over TCP" },
  "daemonize pidfile": { text: "remove it, because sherd runs in the foreground" },
  logfile: { text: "remove it, because each node writes its log into its data directory" },
  "protected-mode": { text: "remove it, and see docs/guide/security.md for accepting clients of other hosts" },
  "rename-command": { text: "deny the command with an ACL rule, such as -flushall" },
  loadmodule: { text: "remove it; sherd loads no modules, but has JSON documents and Bloom filters" },
};

/** Normalizes a name, so that `maxMemory` and `MAX_MEMORY` are found too. */
const plain = (name: string): string => name.toLowerCase().replace(/[-_]/g, "");

const BY_NAME: ReadonlyMap<string, Counterpart> = new Map(
  Object.entries(COUNTERPARTS).flatMap(([names, one]) => names.split(" ").map((name) => [plain(name), one] as const)),
);

/** Says what to do instead of a directive of Redis, if `name` is one. `spell` writes a setting as a flag or variable. */
export function adviceForRedisName(
  name: string,
  command: CommandName,
  spell: (setting: SettingName) => string = (setting) => setting,
): string | undefined {
  const { settings = [], text } = BY_NAME.get(plain(name)) ?? {};
  const setting = settings.find((one) => SETTINGS[one].commands.includes(command)) ?? settings[0];
  if (setting === undefined) return text;
  const { commands } = SETTINGS[setting];
  return `use ${spell(setting)}${commands.includes(command) ? "" : ` of \`sherd ${commands[0]}\``}${text ?? ""}`;
}

/**
 * If the text is a redis.conf, returns a message that says so, and one for each directive with a counterpart. The
 * messages quote only known names, because any other word may be a password.
 */
export function redisConfProblems(text: string, path: string, command: CommandName): string[] {
  const lines = text.split("\n");
  const isYaml = lines.some((line) => /^\s*(?:\{|["']?[\w-]+["']?\s*:(?:\s|$))/.test(line));
  if (isYaml) return [];
  const found = new Map<string, string>();
  for (const [at, line] of lines.entries()) {
    const name = /^\s*([\w-]+)[ \t]+\S/.exec(line)?.[1];
    // A name of ours only lacks its colon.
    if (name === undefined || found.has(name) || Object.hasOwn(SETTINGS, name)) continue;
    const advice = adviceForRedisName(name, command);
    if (advice !== undefined) found.set(name, `${path}:${at + 1}: ${name}: ${advice}`);
  }
  if (found.size === 0) return [];
  return [
    `${path} looks like a redis.conf, but sherd reads YAML with its own names, such as \`memoryMib: 2048\``,
    ...found.values(),
  ];
}
