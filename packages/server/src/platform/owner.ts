import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";

/**
 * Explains a "permission denied" error, for example `/data/a belongs to root (mode 0700), and this process runs as
 * app`. If the path is missing or inaccessible, describes its nearest accessible ancestor. Returns undefined for other
 * errors, and on systems without Unix file ownership (Windows).
 */
export function explainPermissionError(error: unknown, path: string): string | undefined {
  const { code, path: exact } = error as NodeJS.ErrnoException;
  const self = process.geteuid?.();
  if ((code !== "EACCES" && code !== "EPERM") || self === undefined) return undefined;
  let at = exact ?? path;
  let found = statOf(at);
  while (found === undefined && dirname(at) !== at) {
    at = dirname(at);
    found = statOf(at);
  }
  if (found === undefined) return undefined;
  const mode = (found.mode & 0o7777).toString(8).padStart(4, "0");
  return `${at} belongs to ${nameOf(found.uid)} (mode ${mode}), and this process runs as ${nameOf(self)}`;
}

function statOf(path: string): { readonly uid: number; readonly mode: number } | undefined {
  try {
    return statSync(path);
  } catch {
    // The path is missing or inside an inaccessible directory. The caller continues with its parent.
    return undefined;
  }
}

/** Reads /etc/passwd, because Node can look up only the name of the current user. */
function nameOf(uid: number): string {
  let users = "";
  try {
    users = readFileSync("/etc/passwd", "utf8");
  } catch {
    // Minimal container images have no such file. The numeric id is used then.
  }
  const line = users.split("\n").find((user) => user.split(":")[2] === String(uid));
  return line === undefined ? `user ${uid}` : (line.split(":")[0] as string);
}
