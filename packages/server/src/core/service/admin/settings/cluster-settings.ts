import { normalizeEventSetting } from "../../../execution/commands/index.ts";
import {
  CHECK_RATE_MIN,
  type ClusterSettings,
  MAXMEMORY_POLICIES,
  RESP_PORT_MODES,
} from "../../../replication/cluster/index.ts";
import { memory } from "./inert-settings.ts";
import type { Problem } from "./setting.ts";

/** How CONFIG GET and CONFIG SET name and write a setting of the cluster. */
interface Syntax<Value> {
  readonly name: string;
  format(value: Value): string;
  parse(text: string): Problem | { readonly value: Value };
}

const formatBoolean = (value: boolean): string => (value ? "yes" : "no");

const yesOrNo = (name: string): Syntax<boolean> => ({
  name,
  format: formatBoolean,
  parse(text) {
    const word = text.toLowerCase();
    return word === "yes" || word === "no" ? { value: word === "yes" } : "argument must be 'yes' or 'no'";
  },
});

const oneOf = <Value extends string>(name: string, choices: readonly Value[]): Syntax<Value> => ({
  name,
  format: (value) => value,
  parse(text) {
    const value = choices.find((choice) => choice === text.toLowerCase());
    return value === undefined ? `argument(s) must be one of the following: ${choices.join(", ")}` : { value };
  },
});

const INTEGER_MAX = 2 ** 31 - 1;

const integerFrom = (name: string, min: number): Syntax<number> => ({
  name,
  format: String,
  parse(text) {
    if (!/^-?\d+$/.test(text)) return "argument couldn't be parsed into an integer";
    const value = Number(text);
    return value >= min && value <= INTEGER_MAX
      ? { value }
      : `argument must be between ${min} and ${INTEGER_MAX} inclusive`;
  },
});

/** A lower rate is almost certainly a number whose unit was forgotten. */
const COPY_RATE_MIN = 256 * 1024;

/** A number of bytes with an optional unit, where 0 means no limit. */
const byteLimit = (name: string, min = 0): Syntax<number> => ({
  name,
  format: String,
  parse(text) {
    const parsed = memory(text);
    if (typeof parsed === "string") return `${parsed}: an integer, optionally with the unit k, kb, m, mb, g or gb`;
    const value = Number(parsed.normalized);
    if (!Number.isSafeInteger(value)) return `argument must be between 0 and ${Number.MAX_SAFE_INTEGER} inclusive`;
    return value === 0 || value >= min ? { value } : `argument must be 0 for no limit, or at least ${min}`;
  },
});

export function parseEventClasses(text: string): Problem | { readonly value: string } {
  const value = normalizeEventSetting(text);
  return value === undefined ? "Invalid event class character. Use 'Ag$lshzxeKEtmdn'." : { value };
}

const SYNTAX: { readonly [Field in keyof ClusterSettings]: Syntax<ClusterSettings[Field]> } = {
  atomicMultiKeyCommands: yesOrNo("atomic-multi-key-commands"),
  orderedPipelines: {
    name: "ordered-pipelines",
    format: (value) => (value === "slot" ? value : formatBoolean(value)),
    parse(text) {
      const word = text.toLowerCase();
      if (word === "slot") return { value: word };
      return word === "yes" || word === "no" ? { value: word === "yes" } : "argument must be 'yes', 'no' or 'slot'";
    },
  },
  notifyKeyspaceEvents: { name: "notify-keyspace-events", format: (value) => value, parse: parseEventClasses },
  leadersFollowTraffic: yesOrNo("leaders-follow-traffic"),
  readLeases: yesOrNo("read-leases"),
  readOnly: yesOrNo("read-only"),
  pagedScans: yesOrNo("paged-scans"),
  tableCompression: yesOrNo("table-compression"),
  replicaCheckInterval: integerFrom("replica-check-interval", 0),
  replicaCheckRate: integerFrom("replica-check-rate", CHECK_RATE_MIN),
  replicaCopyRate: byteLimit("replica-copy-rate", COPY_RATE_MIN),
  maxDataSize: byteLimit("max-data-size"),
  maxmemoryPolicy: oneOf("maxmemory-policy", MAXMEMORY_POLICIES),
  respPortMode: oneOf("resp-port-mode", RESP_PORT_MODES),
  closeWhenCutOff: yesOrNo("close-when-cut-off"),
};

const FIELDS = Object.keys(SYNTAX) as (keyof ClusterSettings)[];

/** Returns the name and the value of every setting of the cluster. */
export const formatClusterSettings = (settings: ClusterSettings): (readonly [name: string, value: string])[] =>
  FIELDS.map(<Field extends keyof ClusterSettings>(field: Field) => [
    SYNTAX[field].name,
    SYNTAX[field].format(settings[field]),
  ]);

/** Returns undefined if the cluster has no setting of that name, which must be in lower case. */
export function parseClusterSetting(name: string, text: string): Problem | Partial<ClusterSettings> | undefined {
  const field = FIELDS.find((one) => SYNTAX[one].name === name);
  if (field === undefined) return undefined;
  const parsed = SYNTAX[field].parse(text);
  return typeof parsed === "string" ? parsed : { [field]: parsed.value };
}
