import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Whether a third-party client is installed. If it is not, a notice is printed and its tests are skipped. */
export function installed(program: string): boolean {
  const found = (process.env["PATH"] ?? "").split(delimiter).some((folder) => existsSync(join(folder, program)));
  if (!found) console.warn(`SKIPPED: ${program} is not installed (apt package redis-tools), its tests do not run`);
  return found;
}
