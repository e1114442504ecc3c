import { bulkText, err, OK, type Reply, SYNTAX_ERROR, word } from "../../../execution/commands/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { clusterSettingsOf } from "../../../replication/cluster/index.ts";
import type { Client } from "../state/index.ts";

/** The settings of the cluster that a connection can override, by their names in CONFIG SET. */
const OPTIONS: ReadonlyMap<string, "atomicMultiKeyCommands" | "orderedPipelines"> = new Map([
  ["atomic-multi-key-commands", "atomicMultiKeyCommands"],
  ["ordered-pipelines", "orderedPipelines"],
]);

const VALUES: ReadonlyMap<string, boolean | undefined> = new Map([
  ["yes", true],
  ["no", false],
  ["default", undefined],
]);

const UNKNOWN_OPTION = err(`unknown option; the options are ${[...OPTIONS.keys()].join(" and ")}`);
const UNKNOWN_VALUE = err("the value must be 'yes', 'no' or 'default', or 'slot' for ordered-pipelines");

/** Handles SHERD.OPTION. */
export function option([name, value, ...rest]: readonly Uint8Array[], client: Client, { map }: NodeApi): Reply {
  if (rest.length > 0) return SYNTAX_ERROR;
  const field = OPTIONS.get(word(name as Uint8Array));
  if (field === undefined) return UNKNOWN_OPTION;
  if (value === undefined) {
    const ofProxy = field === "orderedPipelines" ? client.proxyOrder : undefined;
    const current = client[field] ?? ofProxy ?? clusterSettingsOf(map)[field];
    if (current === "slot") return bulkText(current);
    return bulkText(current ? "yes" : "no");
  }
  if (field === "orderedPipelines" && word(value) === "slot") {
    client.orderedPipelines = "slot";
    return OK;
  }
  if (!VALUES.has(word(value))) return UNKNOWN_VALUE;
  client[field] = VALUES.get(word(value));
  return OK;
}
