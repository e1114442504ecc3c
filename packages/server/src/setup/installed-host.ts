/** Reads a copy of a host's /etc/sherd. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseEnv } from "node:util";
import { z } from "zod";
import { ARCHIVE_VARIABLE } from "../daemon/client-variables.ts";
import { type ClusterFile, describeIssues, nameSchema, readClusterFile } from "../planning/cluster-file.ts";
import { YamlText } from "../planning/yaml-text.ts";
import { type BackupLocation, locationProblem, STORAGE_VARIABLES } from "./backup-location.ts";
import { fitsEnvFile } from "./env-file.ts";
import { BACKUP_USER, invalid } from "./names.ts";
import { readSetupFile } from "./private-files.ts";

export interface InstalledHost {
  readonly directory: string;
  readonly name: string;
  readonly cluster: ClusterFile;
  /** Undefined if the host runs no archiver. */
  readonly backup: BackupLocation | undefined;
  /** From `rescue.json`, which is the output of `sherd acl rescue --json`. */
  readonly login: { readonly user: string; readonly password: string };
}

function parsed<Value>(path: string, format: "JSON" | "YAML", schema: z.ZodType<Value>): Value {
  const text = new YamlText(readSetupFile(path), path, format);
  if (text.problems.length > 0) throw invalid(`${text.problems.join("; ")}.`);
  const result = schema.safeParse(text.document.toJS());
  if (result.success) return result.data;
  throw invalid(`${path}: ${describeIssues(result.error)}. See docs/guide/lost-setup.md.`);
}

function backupOf(path: string): BackupLocation | undefined {
  if (!existsSync(path)) return undefined;
  const all = parseEnv(readSetupFile(path)) as Record<string, string>;
  const location = all[ARCHIVE_VARIABLE] ?? "";
  const problem = locationProblem(location);
  if (problem !== undefined) throw invalid(`${ARCHIVE_VARIABLE} in ${path}: ${problem}.`);
  // The archivers get the whole file, and the record only the variables that it can hold.
  const variables = Object.entries(all).filter(
    ([name, value]) => STORAGE_VARIABLES.includes(name) && fitsEnvFile(value),
  );
  return { location, variables: Object.fromEntries(variables) };
}

/** Throws SHERD_CONFIG_INVALID or SHERD_CLUSTER_FILE. */
export function readInstalledHost(directory: string): InstalledHost {
  const path = (name: string): string => join(directory, name);
  const lacking = ["cluster.json", "sherd.yaml", "ca.pem", "node.pem", "node.key", "rescue.json"].find(
    (name) => !existsSync(path(name)),
  );
  if (lacking !== undefined)
    throw invalid(
      `${path(lacking)} does not exist. Copy a node's /etc/sherd, and add rescue.json, as in docs/guide/lost-setup.md.`,
    );
  return {
    directory,
    name: parsed(path("sherd.yaml"), "YAML", z.object({ name: nameSchema })).name,
    cluster: readClusterFile(path("cluster.json")),
    backup: backupOf(path(`${BACKUP_USER}.env`)),
    login: parsed(path("rescue.json"), "JSON", z.object({ user: z.string(), password: z.string() })),
  };
}
