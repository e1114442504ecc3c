import { failsJsonChecksum, SherdError, utf8Bytes, withJsonChecksum } from "../core/base/index.ts";
import type { Disk } from "../core/env/index.ts";
import { areStoredParameters, fromJson, type StoredParameters } from "../core/replication/cluster/index.ts";

const FILE = "parameters";

/**
 * Returns, for each parameter among the startup settings, the version of the node's map when it first started with that
 * value. That orders an edit of the settings with a CONFIG SET. `mapVersion` is that of the map from which it starts now.
 */
export function recordParameterVersions(
  disk: Pick<Disk, "readFile" | "writeFile">,
  given: readonly (readonly [name: string, value: string])[],
  mapVersion: number,
): ReadonlyMap<string, number> {
  const before = read(disk.readFile(FILE));
  const entries = given.map(([name, value]) => {
    const known = before[name];
    return [name, known?.value === value ? known : { value, version: mapVersion }] as const;
  });
  const parameters = Object.fromEntries(entries);
  if (JSON.stringify(parameters) !== JSON.stringify(before))
    disk.writeFile(FILE, withJsonChecksum(utf8Bytes(JSON.stringify({ parameters }))));
  return new Map(entries.map(([name, { version }]) => [name, version]));
}

function read(bytes: Uint8Array | undefined): StoredParameters {
  if (bytes === undefined) return {};
  const { parameters } = (fromJson(bytes) ?? {}) as { readonly parameters?: unknown };
  if (!failsJsonChecksum(bytes) && areStoredParameters(parameters)) return parameters as StoredParameters;
  throw new SherdError("SHERD_DATA_FORMAT", `The file ${FILE} of the data directory cannot be read.`, {
    advice: "Delete that file. The node's startup settings then replace the values that CONFIG SET has given them.",
  });
}
