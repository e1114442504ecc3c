/**
 * The record of a change of the CA. While one is under way, the operator's `ca.pem` and `ca.key` are derived from it.
 *
 * | round | trusted | signs |
 * |---|---|---|
 * | 1 | the old and the new CA | the old CA, if its key is known |
 * | 2 | both | the new CA, and every key is replaced |
 * | 3 | the new CA | the new CA |
 */
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { syncDirectory } from "../daemon/durable-file.ts";
import { newAuthority, newKey } from "./certificates.ts";
import { invalid } from "./names.ts";
import { operatorPath, type Setup } from "./operator-record.ts";
import { keepOrCreate, readSetupFile, replaceFile } from "./private-files.ts";

export type CaRound = 1 | 2 | 3;

const FOLDER = "ca-rotation";

/** Returns undefined if no rotation is under way. */
export function caRoundOf(setup: Setup): CaRound | undefined {
  const path = operatorPath(setup, FOLDER, "round");
  if (!existsSync(path)) return undefined;
  const round = Number(readSetupFile(path));
  if (round === 1 || round === 2 || round === 3) return round;
  throw invalid(`${path} must have the number 1, 2 or 3. Restore it from a copy.`);
}

/** Records round 1. It needs only the operator's `ca.pem`, and not the key of that CA. */
export async function beginCaRotation(setup: Setup, nowMs: number): Promise<void> {
  const draft = mkdtempSync(operatorPath(setup, `.${FOLDER}-`));
  try {
    const path = join(draft, "new.key");
    // Browsers refuse two CAs with the same name.
    const name = `CA of the sherd cluster ${setup.cluster.cluster.slice(0, 8)} of ${new Date(nowMs).toISOString()}`;
    replaceFile(join(draft, "new.pem"), await newAuthority({ path, text: keepOrCreate(path, newKey) }, name, nowMs));
    replaceFile(join(draft, "old.pem"), `${readSetupFile(operatorPath(setup, "ca.pem")).trimEnd()}\n`);
    replaceFile(join(draft, "round"), "1\n");
    rmSync(operatorPath(setup, FOLDER), { recursive: true, force: true });
    renameSync(draft, operatorPath(setup, FOLDER));
    syncDirectory(operatorPath(setup));
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}

/** Writes the operator's `ca.pem` and `ca.key` for the recorded round. The CA that signs comes first. */
export function deriveAuthority(setup: Setup): void {
  const round = caRoundOf(setup);
  if (round === undefined) return;
  const read = (name: string): string => readSetupFile(operatorPath(setup, FOLDER, name));
  const trusted = { 1: ["old.pem", "new.pem"], 2: ["new.pem", "old.pem"], 3: ["new.pem"] }[round];
  replaceFile(operatorPath(setup, "ca.pem"), trusted.map(read).join(""));
  if (round > 1) replaceFile(operatorPath(setup, "ca.key"), read("new.key"));
}
