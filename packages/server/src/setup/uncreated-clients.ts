/**
 * The clients whose present password the cluster has never had. The cluster cannot tell a new user from a deleted one, so
 * this record is what lets `sherd acl load` create one unasked.
 */
import { existsSync, rmSync } from "node:fs";
import { operatorPath, type Setup } from "./operator-record.ts";
import { privateFolder, replaceFile } from "./private-files.ts";

const FOLDER = "uncreated";

export function recordUncreated(setup: Setup, client: string): void {
  privateFolder(operatorPath(setup, FOLDER));
  replaceFile(operatorPath(setup, FOLDER, client), "The user has yet to be created with `sherd acl load`.\n");
}

export const isUncreated = (setup: Pick<Setup, "directory">, client: string): boolean =>
  existsSync(operatorPath(setup, FOLDER, client));

export const recordCreated = (setup: Setup, client: string): void =>
  rmSync(operatorPath(setup, FOLDER, client), { force: true });
