/**
 * The record of a change of the CA. While one is in progress, the operator's `ca.pem` and `ca.key` are derived from it.
 *
 * | round | trusted | signs |
 * |---|---|---|
 * | 1 | the old and the new CA | the old CA, or the new one if the old key is lost |
 * | 2 | both | the new CA, and every key is replaced |
 * | 3 | the new CA | the new CA |
 */
import { createHash, X509Certificate } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { syncDirectory } from "../daemon/durable-file.ts";
import { Authority, newAuthority, newKey } from "./certificates.ts";
import { isKeyKept, releaseKey } from "./kept-keys.ts";
import { BACKUP_USER, invalid, OPERATOR, PROXY_USER } from "./names.ts";
import { authorityOf, operatorPath, type Setup } from "./operator-record.ts";
import { keepOrCreate, readSetupFile, replaceFile } from "./private-files.ts";

export type CaRound = 1 | 2 | 3;

const FOLDER = "ca-rotation";

/** Returns undefined if no rotation is in progress. */
export function caRoundOf(setup: Setup): CaRound | undefined {
  const path = operatorPath(setup, FOLDER, "round");
  if (!existsSync(path)) return undefined;
  const round = Number(readSetupFile(path));
  if (round === 1 || round === 2 || round === 3) return round;
  throw invalid(`${path} must have the number 1, 2 or 3. Restore it from a copy.`);
}

/**
 * Records round 1. It needs only the operator's `ca.pem`, and not the key of that CA. If a rotation is unfinished, all the
 * CAs of its derived round count as old. They cover whatever the hosts have, because the previous round is installed.
 */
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

export const recordCaRound = (setup: Setup, round: CaRound): void =>
  replaceFile(operatorPath(setup, FOLDER, "round"), `${round}\n`);

/** The round goes first, so that an interruption leaves no record with missing files. */
export function endCaRotation(setup: Setup): void {
  rmSync(operatorPath(setup, FOLDER, "round"));
  rmSync(operatorPath(setup, FOLDER), { recursive: true });
}

/** Writes the operator's `ca.pem` and `ca.key` for the recorded round. The CA that signs comes first. */
export function deriveAuthority(setup: Setup): void {
  const round = caRoundOf(setup);
  if (round === undefined) return;
  const read = (name: string): string => readSetupFile(operatorPath(setup, FOLDER, name));
  const trusted = { 1: ["old.pem", "new.pem"], 2: ["new.pem", "old.pem"], 3: ["new.pem"] }[round];
  replaceFile(operatorPath(setup, "ca.pem"), trusted.map(read).join(""));
  if (round === 1) return;
  replaceFile(operatorPath(setup, "ca.key"), read("new.key"));
  retireKeys(setup);
}

/** Returns the CA that signs. What an adopted setup issues in round 1 works once the nodes have that round. */
export function signerOf(setup: Setup): Authority {
  if (caRoundOf(setup) !== 1 || existsSync(operatorPath(setup, "ca.key"))) return authorityOf(setup);
  const [key, certificate] = [operatorPath(setup, FOLDER, "new.key"), operatorPath(setup, FOLDER, "new.pem")];
  return new Authority(
    { path: key, text: readSetupFile(key) },
    { path: certificate, text: readSetupFile(certificate) },
  );
}

/** Replaces each key that has a certificate of the old CA, and removes that certificate. Former hosts have one too. */
function retireKeys(setup: Setup): void {
  const authority = authorityOf(setup);
  for (const folder of readdirSync(setup.directory)) {
    for (const name of ["node", BACKUP_USER, PROXY_USER, OPERATOR]) {
      const stem = join(setup.directory, folder, name);
      if (isKeyKept(stem)) releaseKey(stem);
      const path = `${stem}.pem`;
      if (!existsSync(path) || authority.hasIssued({ path, text: readSetupFile(path) })) continue;
      replaceFile(join(setup.directory, folder, `${name}.key`), newKey());
      rmSync(path);
    }
  }
}

/** Returns the SHA-256 of the CA file that all folders have. */
export const caDigestOf = (setup: Setup): string =>
  createHash("sha256")
    .update(readSetupFile(operatorPath(setup, "ca.pem")))
    .digest("hex");

/** Returns the time at which the certificate in a host's folder expires, if there is one. */
export function nodeExpiryOf({ directory }: Setup, host: string): number | undefined {
  const path = join(directory, host, "node.pem");
  return existsSync(path) ? Date.parse(new X509Certificate(readSetupFile(path)).validTo) : undefined;
}
