/** Reads the files of `deploy`, which the package ships. */
import { fileURLToPath } from "node:url";
import { assert } from "../core/base/index.ts";
import { readSetupFile } from "./private-files.ts";

/** The directory on a host into which `install` copies a folder. */
export const INSTALLED = "/etc/sherd";

export const deployFile = (name: string): string =>
  readSetupFile(fileURLToPath(new URL(`../../../../deploy/${name}`, import.meta.url)));

/** Returns the first value of a key in a unit. */
export function unitValue(unit: string, key: string): string {
  const line = deployFile(unit)
    .split("\n")
    .find((one) => one.startsWith(`${key}=`));
  assert(line !== undefined, "the unit has the key");
  return line.slice(key.length + 1);
}
