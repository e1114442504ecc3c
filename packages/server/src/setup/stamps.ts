/**
 * Tells the current copy of a setup from a stale one. Each change adds a random stamp to the operator's folder, and then
 * gives it to the cluster. A copy that lacks the cluster's stamp has therefore missed a change.
 */
import { existsSync, readdirSync, rmSync } from "node:fs";
import { operatorPath, type Setup } from "./operator-record.ts";
import { keepOrCreate, privateFolder, readSetupFile } from "./private-files.ts";
import { newPassword } from "./users.ts";

/** Each file in this folder has one stamp, and is named after its revision. */
const STAMPS = "stamps";

function revisions(setup: Setup): number[] {
  const folder = operatorPath(setup, STAMPS);
  return (existsSync(folder) ? readdirSync(folder) : []).filter((name) => /^\d+$/.test(name)).map(Number);
}

/** It is 0 before the first change. It grows with the clock, so a rebuilt setup is newer than the lost one. */
export const revisionOf = (setup: Setup): number => revisions(setup).reduce((one, other) => Math.max(one, other), 0);

export const hasStamp = (setup: Setup, stamp: string): boolean =>
  revisions(setup).some((revision) => readSetupFile(operatorPath(setup, STAMPS, `${revision}`)).trim() === stamp);

/** The stamp has the form of a password's hash. `withdraw` is for a stamp that the cluster has certainly refused. */
export function addStamp(setup: Setup, nowMs: number): { readonly stamp: string; withdraw(): void } {
  privateFolder(operatorPath(setup, STAMPS));
  const path = operatorPath(setup, STAMPS, `${Math.max(revisionOf(setup) + 1, nowMs)}`);
  return { stamp: keepOrCreate(path, () => `${newPassword()}\n`).trim(), withdraw: () => rmSync(path) };
}
