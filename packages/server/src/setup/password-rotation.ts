/** The record of the passwords that are being replaced. Nothing here reads an old password, so it may be unknown. */
import { existsSync, rmSync } from "node:fs";
import { ACCESS_VARIABLES } from "../daemon/client-variables.ts";
import { BACKUP_USER, OPERATOR, PROXY_USER } from "./names.ts";
import { operatorPath, type Setup } from "./operator-record.ts";
import { operatorsOf } from "./operators.ts";
import { keepOrCreate, privateFolder, readSetupFile, replaceFile } from "./private-files.ts";
import { filesWithPasswords } from "./stale-passwords.ts";
import { hashOf, newPassword } from "./users.ts";

/** This folder has the new password of each user whose old one still works. */
const ROTATING = "rotating";

export const usersOf = (setup: Setup): string[] => [
  OPERATOR,
  BACKUP_USER,
  PROXY_USER,
  ...setup.clients,
  ...operatorsOf(setup),
];

export const isRotating = (setup: Setup, user: string): boolean => existsSync(operatorPath(setup, ROTATING, user));

/** Returns the user's new password, which is created unless a rotation is in progress. */
export function nextPassword(setup: Setup, user: string): string {
  privateFolder(operatorPath(setup, ROTATING));
  return keepOrCreate(operatorPath(setup, ROTATING, user), () => `${newPassword()}\n`).trim();
}

/** The password of an unfinished rotation may have leaked too, so it is kept only if it has not been handed out. */
export function recordNewPassword(setup: Setup, user: string): void {
  if (isRotating(setup, user) && isHandedOut(setup, user))
    replaceFile(operatorPath(setup, ROTATING, user), `${newPassword()}\n`);
  else nextPassword(setup, user);
}

/** Puts the new password into the files that people may edit, and leaves the rest of them as it is. */
export function handOutPassword(setup: Setup, user: string): void {
  const password = nextPassword(setup, user);
  for (const [path, owner] of filesWithPasswords(setup)) {
    if (owner !== user || !existsSync(path)) continue;
    const lines = readSetupFile(path).split("\n");
    replaceFile(path, lines.map((line) => withPassword(line, user, password)).join("\n"));
  }
  // This comes last, because it is the evidence for `isHandedOut`.
  replaceFile(operatorPath(setup, "passwords", user), `${password}\n`);
}

/** The line is that of an ACL file, or of an environment file. */
function withPassword(line: string, user: string, password: string): string {
  const { password: variable } = ACCESS_VARIABLES.cluster;
  if (line.startsWith(`${variable}=`)) return `${variable}=${password}`;
  const words = line.trim().split(/\s+/);
  if (words[0] !== "user" || words[1] !== user)
    return line.replaceAll(/(rediss?:\/\/([^:@]*):)[^@]*@/g, (url, start: string, name: string) =>
      name === user || name === "" ? `${start}${password}@` : url,
    );
  const first = words.findIndex(isPassword);
  return words.flatMap((word, at) => (at === first ? `#${hashOf(password)}` : isPassword(word) ? [] : word)).join(" ");
}

const isPassword = (word: string): boolean => /^[#>]/.test(word);

export function isHandedOut(setup: Setup, user: string): boolean {
  const path = operatorPath(setup, "passwords", user);
  return existsSync(path) && readSetupFile(path).trim() === nextPassword(setup, user);
}

export const endRotation = (setup: Setup, user: string): void => rmSync(operatorPath(setup, ROTATING, user));
