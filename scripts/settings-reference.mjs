// The sections of docs/run/configuration.md on the settings of CONFIG SET.
import { code, tableRow } from "./markdown.mjs";

export function clusterSettingsSection({ CLUSTER_SETTINGS, PRESET_SETTINGS, SAFE_SETTINGS }) {
  const rows = Object.entries(CLUSTER_SETTINGS).map(([field, setting]) => {
    const { name, syntax, help, page } = setting;
    const shown = (value) => code(syntax.format(value));
    const inCluster = SAFE_SETTINGS[field] ?? setting.default;
    const inRedis = PRESET_SETTINGS.redis[field] ?? inCluster;
    const defaults = [
      shown(inRedis),
      ...(inRedis === inCluster ? [] : [`${shown(inCluster)} with the preset \`cluster\``]),
    ];
    return tableRow([`[${code(name)}](${page})`, syntax.values, defaults.join("; "), help]);
  });
  return [
    "",
    "## Settings of the cluster",
    "",
    "All nodes apply a change within a second.",
    "",
    "| name | values | default | description |",
    "|---|---|---|---|",
    ...rows,
  ];
}

export function nodeSettingsSection({ live, fixed, inert }) {
  const namesOf = (some) =>
    some
      .map(({ names }) => code(names[0]))
      .sort()
      .join(", ");
  const aliasesOf = ({ startupName }) => live.filter((other) => other.startupName === startupName);
  const rowOf = (parameter) => {
    const names = aliasesOf(parameter).map((alias) => code(alias.names[0]));
    return tableRow([
      names.join(", "),
      code(parameter.startupName),
      parameter.values,
      code(parameter.get()),
      parameter.help,
    ]);
  };
  return [
    "",
    "## Settings of a running node",
    "",
    "All three commands accept these startup settings. Flags and variables follow the usual pattern, as in `--tcp-keepalive` and `SHERD_TCP_KEEPALIVE`.",
    "",
    "| `CONFIG SET` is sent to | it changes |",
    "|---|---|",
    "| the RESP port in the [mode](../use/clients.md#the-mode-of-the-resp-port) `single`, which is the default, or the proxy | All nodes permanently, including those that are down or join later. That needs a quorum of the cluster map. The reply waits up to 2 s for each connected node to apply the value. |",
    "| the cluster port, the RESP port in another mode, or a cluster whose [upgrade](../formats/levels.md#features-that-wait-for-the-upgrade) is not finished | That node, until it stops or the parameter is set for all nodes. |",
    "",
    "If a node has both a startup setting and a value for all nodes, **the later change wins,** and the node logs a warning with both values.",
    "A startup setting counts as changed when the node restarts with a new value for it. On a node with a new data directory, `CONFIG SET` wins.",
    "",
    "Limits such as `maxclients` apply to each node separately. `CONFIG REWRITE` writes no file. Where `CONFIG SET` changes all nodes, it replies `OK`",
    "unless this node has changes of its own. Otherwise its error lists the startup settings that would keep them.",
    "",
    "| name | startup setting | values | default | description |",
    "|---|---|---|---|---|",
    ...live.filter((parameter) => aliasesOf(parameter)[0] === parameter).map(rowOf),
    "",
    "sherd also recognizes the other parameters of Redis 7, so that tools which set them keep working:",
    "",
    `- These accept only their current value: ${namesOf(fixed.filter(({ get }) => get() !== undefined))}.`,
    "- Parameters for passwords, addresses and files cannot be changed, and `CONFIG GET` does not show them.",
    `- These are stored, but have no effect: ${namesOf(inert)}.`,
  ];
}
